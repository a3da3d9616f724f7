// Every path that clusterctl or its shim uses on a host: the one place that knows the layout.
//
//   ROOT/services/S/VERSION/               a release: immutable
//   ROOT/services/S/.incoming-TAG/         a release on its way in: renamed to VERSION when checked
//   ROOT/services/S/specs/DIGEST/          a spec
//   ROOT/services/S/instances/I/generations/N/{conf,run}/    one rendering
//   ROOT/services/S/instances/I/current    symbolic link to generations/N, the newest
//   ROOT/services/S/instances/I/{log,core,data}/             shared by generations
//   ROOT/images/TAG/                       an image that the releases of several services link to
//   ROOT/commands/S/ID/                    a hook or one-off command
//   ROOT/containers/NAME/                  the writable layer of a running container
//   ROOT/ingress/                          the config and certificates of the ingress proxy
//   ROOT/master/                           a master that runs on this host
//   ROOT/shim/                             the supervisor, its state and its journal
//   ROOT/registry/                         the names as this host knows them
//   ROOT/tmp/                              the temporary directories of accounts: account_paths.h
//   ROOT/run/                              sockets
//
// `root` is an absolute path without a trailing slash, with "~" already expanded on the host.
// This header depends on the standard library only, because the shim uses it too.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace cctl::paths {

// sun_path holds 108 bytes with its NUL (unix(7)), and the longest socket name is
// /run/control.sock.
inline constexpr size_t kMaxRoot = 90;

inline std::string join(std::string_view dir, std::string_view name) {
  std::string path(dir);
  path += '/';
  path += name;
  return path;
}

// ---- services ----
inline std::string servicesDir(std::string_view root) { return join(root, "services"); }
inline std::string serviceDir(std::string_view root, std::string_view service) {
  return join(servicesDir(root), service);
}
inline std::string releaseDir(std::string_view root, std::string_view service,
                              std::string_view version) {
  return join(serviceDir(root, service), version);
}
// No version begins with '.', so what is on its way in is never taken for a release.
inline constexpr std::string_view kIncomingPrefix = ".incoming-";
inline std::string incomingReleaseDir(std::string_view root, std::string_view service,
                                      std::string_view tag) {
  return join(serviceDir(root, service), std::string(kIncomingPrefix) + std::string(tag));
}
// Inside a release: what `sha256sum -c` accepts, run in the release's directory.
inline constexpr std::string_view kSumsFile = "SHA256SUMS";
// Inside the release of an image: its tree, which the host builds from hard links.
inline constexpr std::string_view kImageRoot = ".root";
// In its place, if the image shares its files: the same tree, but its files have no content.
inline constexpr std::string_view kImageAttributes = ".attributes";
inline std::string sharedImagesDir(std::string_view root) { return join(root, "images"); }
inline constexpr std::string_view kSharedImagesFromService = "../../images/";

inline std::string specsDir(std::string_view root, std::string_view service) {
  return join(serviceDir(root, service), "specs");
}
inline std::string specDir(std::string_view root, std::string_view service,
                           std::string_view digest) {
  return join(specsDir(root, service), digest);
}
inline std::string specText(std::string_view root, std::string_view service,
                            std::string_view digest) {
  return join(specDir(root, service, digest), "spec.json");
}

// ---- instances ----
inline std::string instancesDir(std::string_view root, std::string_view service) {
  return join(serviceDir(root, service), "instances");
}
inline std::string instanceDir(std::string_view root, std::string_view service, int index) {
  return join(instancesDir(root, service), std::to_string(index));
}
inline std::string generationsDir(std::string_view root, std::string_view service, int index) {
  return join(instanceDir(root, service, index), "generations");
}
inline std::string generationDir(std::string_view root, std::string_view service, int index,
                                 uint64_t generation) {
  return join(generationsDir(root, service, index), std::to_string(generation));
}
inline std::string currentLink(std::string_view root, std::string_view service, int index) {
  return join(instanceDir(root, service, index), "current");
}
// While it exists, the shim does not start the instance by itself.
inline std::string handoverMark(std::string_view root, std::string_view service, int index) {
  return join(instanceDir(root, service, index), "handover");
}
// While it exists, the data directory holds the volumes of a container.
inline std::string volumesMark(std::string_view root, std::string_view service, int index) {
  return join(instanceDir(root, service, index), "has-volumes");
}
inline std::string confDir(std::string_view root, std::string_view service, int index,
                           uint64_t generation) {
  return join(generationDir(root, service, index, generation), "conf");
}
inline std::string generationRunDir(std::string_view root, std::string_view service, int index,
                                    uint64_t generation) {
  return join(generationDir(root, service, index, generation), "run");
}
inline std::string logDir(std::string_view root, std::string_view service, int index) {
  return join(instanceDir(root, service, index), "log");
}
inline std::string coreDir(std::string_view root, std::string_view service, int index) {
  return join(instanceDir(root, service, index), "core");
}
inline std::string dataDir(std::string_view root, std::string_view service, int index) {
  return join(instanceDir(root, service, index), "data");
}
// For a generated manifest, whose templates have no variable for the root.
inline std::string rootOfDataDir(std::string_view dir) { return join(dir, "../../../../.."); }
// Data that was in the way of a move. `tag` makes the name unique.
inline std::string setAsideDataDir(std::string_view root, std::string_view service, int index,
                                   std::string_view tag) {
  return dataDir(root, service, index) + ".old-" + std::string(tag);
}
// A copy in progress: renamed to dataDir() once it is verified.
inline std::string incomingDataDir(std::string_view root, std::string_view service, int index) {
  return dataDir(root, service, index) + ".incoming";
}
// The same two inside a directory that cannot be renamed, because a disk is mounted there. An entry
// with this prefix is the shim's own, and no part of the data.
inline constexpr std::string_view kOwnEntryPrefix = ".clusterctl-data.";
inline std::string incomingDirInside(std::string_view dir) {
  return join(dir, kOwnEntryPrefix) + "incoming";
}
inline std::string setAsideDirInside(std::string_view dir, std::string_view tag) {
  return join(dir, kOwnEntryPrefix) + "old-" + std::string(tag);
}
// While it exists, the contents of such a directory are being replaced.
inline std::string swapMark(std::string_view root, std::string_view service, int index) {
  return join(instanceDir(root, service, index), "importing");
}
// While it exists, a restore is incomplete. It becomes restoredMark().
inline std::string restoringMark(std::string_view root, std::string_view service, int index) {
  return join(instanceDir(root, service, index), "restoring");
}
inline std::string restoredMark(std::string_view root, std::string_view service, int index) {
  return join(instanceDir(root, service, index), "restored");
}
// In instanceDir(): a snapshot that is being verified, or that waits for its restore.
inline constexpr std::string_view kScratchPrefix = "scratch-";
// The release as a generation with `shared` paths sees it: hard links to the release's files, and
// symbolic links into the data directory.
inline std::string linkedReleaseDir(std::string_view root, std::string_view service, int index,
                                    uint64_t generation) {
  return join(generationDir(root, service, index, generation), "release");
}

// Its newest output, while another generation writes into the same log.
inline std::string lastLinesFile(std::string_view root, std::string_view service, int index,
                                 uint64_t generation) {
  return join(generationDir(root, service, index, generation), "last-lines");
}
// The GenerationSpec that the generation was rendered from, as JSON.
inline std::string specFile(std::string_view root, std::string_view service, int index,
                            uint64_t generation) {
  return join(generationDir(root, service, index, generation), "spec.json");
}
// What the instance writes to stdout and stderr; older ones are beside it.
inline std::string currentLog(std::string_view root, std::string_view service, int index) {
  return join(logDir(root, service, index), "current");
}

// ---- hooks and one-off commands ----
inline std::string commandsDir(std::string_view root) { return join(root, "commands"); }
inline std::string serviceCommandsDir(std::string_view root, std::string_view service) {
  return join(commandsDir(root), service);
}
// The rendering, output and result of one run.
inline std::string commandDir(std::string_view root, std::string_view service,
                              std::string_view id) {
  return join(serviceCommandsDir(root, service), id);
}

// ---- containers ----

// A directory for each running container, with what it has written outside its volumes.
inline std::string containersDir(std::string_view root) { return join(root, "containers"); }
// The databases of discarded layers. They are renamed to it, so it must be on the same mount.
inline std::string setAsideLayersDir(std::string_view root) {
  return join(containersDir(root), "set-aside");
}
// `owner` is an instance such as "blog/0", or "blog/commands".
inline std::string setAsideLayersDir(std::string_view root, std::string_view owner) {
  return join(setAsideLayersDir(root), owner);
}

// ---- masters ----
inline std::string masterDir(std::string_view root) { return join(root, "master"); }

// ---- the ingress ----
// HAProxy's working directory. Only the shim's user may enter it.
inline std::string ingressDir(std::string_view root) { return join(root, "ingress"); }
// Relative to ingressDir(), because HAProxy accepts only short paths for sockets.
inline constexpr char kIngressConfig[] = "haproxy.cfg";
inline constexpr char kIngressCandidate[] = "candidate.cfg";
inline constexpr char kIngressRenewal[] = "renewal.cfg";
inline constexpr char kIngressCertificates[] = "certs";
inline constexpr char kIngressCertificateList[] = "certs.list";
inline constexpr char kIngressSocket[] = "api.sock";
inline constexpr char kIngressVisitSocket[] = "get.sock";  // for the shim's own requests of pages
inline constexpr char kIngressJail[] = "jail";
inline constexpr char kIngressRelaySocket[] = "relay.sock";          // in kIngressJail
inline constexpr char kIngressSuccessorSocket[] = "successor.sock";  // in kIngressJail

// ---- sockets ----
inline std::string runDir(std::string_view root) { return join(root, "run"); }
inline std::string controlSocket(std::string_view root) {
  return join(runDir(root), "control.sock");
}
inline std::string namingSocket(std::string_view root) { return join(runDir(root), "naming.sock"); }
// NOTIFY_SOCKET of services (sd_notify(3)).
inline std::string notifySocket(std::string_view root) { return join(runDir(root), "notify.sock"); }

// ---- registry, as this host knows it ----
inline std::string registryDir(std::string_view root) { return join(root, "registry"); }
inline std::string registryFile(std::string_view root) {
  return join(registryDir(root), "registry.json");
}
inline std::string registryServicesDir(std::string_view root) {
  return join(registryDir(root), "services");
}
inline std::string registryServiceFile(std::string_view root, std::string_view service) {
  return join(registryServicesDir(root), std::string(service) + ".json");
}
inline std::string viewsDir(std::string_view root) { return join(registryDir(root), "views"); }
// Of a view: an absolute path, or one below viewsDir().
inline std::string viewFile(std::string_view root, const std::string& path) {
  return path.starts_with('/') ? path : join(viewsDir(root), path);
}

// ---- the shim's own ----
inline std::string shimDir(std::string_view root) { return join(root, "shim"); }
inline std::string ipv4ChoiceFile(std::string_view root) {
  return join(shimDir(root), "chose-ipv4");
}
inline std::string machineFile(std::string_view root) { return join(shimDir(root), "machine"); }
// What protocol/cluster_facts.h has stored.
inline std::string clusterReleaseFile(std::string_view root) {
  return join(shimDir(root), "cluster-release");
}
inline std::string peersFile(std::string_view root) { return join(shimDir(root), "peers.json"); }
// flock(2)ed while the shim is placed or upgraded.
inline std::string bootstrapLock(std::string_view root) {
  return join(shimDir(root), "bootstrap.lock");
}
// flock(2)ed by the running shim: one per ROOT.
inline std::string shimLock(std::string_view root) { return join(shimDir(root), "shim.lock"); }
// A world-readable copy of the text in shimLock(), which only the shim's user may open.
inline std::string shimInfo(std::string_view root) { return join(shimDir(root), "shim.info"); }
// The name and id of the cluster that this ROOT belongs to.
inline std::string clusterFile(std::string_view root) { return join(shimDir(root), "cluster"); }
// The uids, one a line, that the control socket admits beside root.
inline std::string operatorsFile(std::string_view root) { return join(shimDir(root), "operators"); }
inline std::string shimStateDir(std::string_view root) { return join(shimDir(root), "state"); }
inline std::string stateFile(std::string_view root) {
  return join(shimStateDir(root), "state.json");
}
// `half` is 0 or 1.
inline std::string endpointLog(std::string_view root, size_t half) {
  return join(shimStateDir(root), half == 0 ? "endpoints.0" : "endpoints.1");
}
// The storage record of an instance.
inline std::string dataNoteFile(std::string_view root, std::string_view service, int index) {
  return join(shimStateDir(root),
              "data-" + std::string(service) + "@" + std::to_string(index) + ".json");
}
// The programs that alerts run.
inline std::string hooksFile(std::string_view root) {
  return join(shimStateDir(root), "hooks.json");
}
// The views that this host writes.
inline std::string viewsFile(std::string_view root) {
  return join(shimStateDir(root), "views.json");
}
// The member of a replica set to which this host's clients were last sent.
inline std::string primaryNote(std::string_view root, const std::string& service) {
  return join(shimStateDir(root), "primary-" + service);
}
// The routes of the ingress.
inline std::string ingressFile(std::string_view root) {
  return join(shimStateDir(root), "ingress.json");
}
inline std::string ingressListenerFile(std::string_view root) {
  return join(shimStateDir(root), "ingress-listener.json");
}
// What the readers of views were told last.
inline std::string viewReadersFile(std::string_view root) {
  return join(shimStateDir(root), "view-readers.json");
}
// What each installed release consists of.
inline std::string releaseRecordsDir(std::string_view root) {
  return join(shimStateDir(root), "releases");
}
inline std::string releaseFile(std::string_view root, std::string_view service,
                               std::string_view version, std::string_view ending) {
  std::string name(service);
  name += '@';
  name += version;
  name += ending;
  return join(releaseRecordsDir(root), name);
}
inline std::string releaseRecord(std::string_view root, std::string_view service,
                                 std::string_view version) {
  return releaseFile(root, service, version, ".json");
}
// Its files, if they are too many for the record (protocol/file_list.h).
inline std::string releaseFileList(std::string_view root, std::string_view service,
                                   std::string_view version) {
  return releaseFile(root, service, version, ".files");
}
// Who signed it off, as far as this host was told.
inline std::string releaseSignatures(std::string_view root, std::string_view service,
                                     std::string_view version) {
  return releaseFile(root, service, version, ".signatures");
}
// Every shim that was placed, by digest, and the link to the one in use.
inline std::string shimBinDir(std::string_view root) { return join(shimDir(root), "bin"); }
inline std::string shimBinary(std::string_view root, std::string_view digest) {
  return join(shimBinDir(root), "clusterctl-shim-" + std::string(digest));
}
// The same under the name that a person would type.
inline std::string shimCommand(std::string_view root) {
  return join(shimBinDir(root), "clusterctl-shim");
}
inline std::string shimCurrent(std::string_view root) { return join(shimDir(root), "current"); }
// Secret values. Only the shim's user may enter these directories.
inline std::string secretsDir(std::string_view root) { return join(shimDir(root), "secrets"); }
inline std::string serviceSecretsDir(std::string_view root, std::string_view service) {
  return join(secretsDir(root), service);
}
inline std::string journalDir(std::string_view root) { return join(shimDir(root), "journal"); }
// The points of the charts, and the clients of services.
inline std::string seriesDir(std::string_view root) { return join(shimDir(root), "series"); }
inline std::string usesDir(std::string_view root) { return join(shimDir(root), "uses"); }
inline std::string resticCacheDir(std::string_view root) {
  return join(shimDir(root), "restic-cache");
}
inline std::string reserveDir(std::string_view root) { return join(shimDir(root), "reserve"); }
inline std::string acceptorDir(std::string_view root) { return join(shimDir(root), "acceptor"); }
// The shim's own messages, for when it cannot write its journal.

// ---- boot ----
// The systemd unit (with ".service") and the tag of the crontab lines.
inline std::string bootUnit(std::string_view cluster) {
  return "clusterctl-" + std::string(cluster);
}

}  // namespace cctl::paths
