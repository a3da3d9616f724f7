// data list, data export, data import
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "cli/command.h"
#include "cli/commands/data_backup.h"
#include "cli/exit_codes.h"
#include "cli/format/report.h"
#include "cli/processes.h"
#include "ops/commands/data_transfer.h"
#include "ops/data/data_copies.h"

namespace cctl::cli {
namespace {

std::string dataTable(const ops::DataListing& listing, const Painter& painter) {
  Table table({"INSTANCE", "HOST", "COPY", "SIZE", "AGE", "PATH"}, {"PATH"});
  const WallTime now = SystemClock().wall();
  for (const ops::DataCopy& copy : listing.copies) {
    const std::optional<WallTime>& written = copy.info.written_at;
    table.add({copy.where.instance.text(), copy.where.host.str(),
               copy.is_set_aside ? "set aside"
               : !copy.is_owners ? "unknown"
               : *copy.is_owners ? "owner"
                                 : "outdated",
               humanSize(copy.info.bytes),
               written ? humanDuration(std::max(Millis(0), now - *written)) : "-", copy.path});
  }
  return table.empty() ? "no host has any data\n" : table.text(painter);
}

Result<int> runDataList(Context& context, const std::string& service) {
  if (!service.empty()) {
    CCTL_TRY(const ServiceName name, asUsage(parseServiceName(service)));
    CCTL_CHECK(context.checkKnown(name));
  }
  CCTL_TRY(ops::Operation * operation, context.operation());
  CCTL_TRY(const ops::DataListing listing, ops::listData(*operation, service));
  Json copies = Json::array();
  Json missed = Json::array();
  for (const ops::DataCopy& copy : listing.copies)
    copies.push_back(
        {{"instance", copy.where.instance.text()},
         {"host", copy.where.host.str()},
         {"path", copy.path},
         {"owner", copy.is_owners ? Json(*copy.is_owners) : Json()},
         {"set_aside", copy.is_set_aside},
         {"bytes", copy.info.bytes},
         {"written", copy.info.written_at ? Json(formatTime(*copy.info.written_at)) : Json()}});
  for (const auto& [host, error] : listing.missed) {
    missed.push_back({{"host", host.str()}, {"error", error.message}});
    context.progress().warning(host.str(), "its copies are not listed: " + error.message);
  }
  CCTL_TRY(const auto backups, ops::listBackups(*operation, service));
  ops::HostErrors errors = listing.missed;
  for (const ops::InstanceBackups& one : backups) {
    if (one.snapshots) continue;
    context.progress().warning("", one.snapshots.error().message);
    errors.emplace(one.where.host, one.snapshots.error());
  }
  context.printEither({{"format", 1},
                       {"copies", copies},
                       {"backups", backupsJson(backups)},
                       {"missed_hosts", missed}},
                      dataTable(listing, context.painter()) +
                          backupsText(backups, !service.empty(), context.painter()));
  return errorsExitCode(errors);
}

Result<ops::DataRequest> dataRequest(Context& context, const std::string& instance, int fd) {
  ops::DataRequest request;
  CCTL_TRY(request.id, asUsage(parseInstanceId(instance)));
  CCTL_TRY(request.lock_wait, context.lockWait());
  request.dry_run = context.globals().dry_run;
  request.fd = fd;
  if (!request.dry_run && ::isatty(fd) != 0)
    return fail(Code::kUsage, "the archive cannot be a terminal; add {} {}.tar.zst",
                fd == STDOUT_FILENO ? '>' : '<', request.id.service);
  return request;
}

std::string transferText(const ops::DataOutcome& outcome) {
  return fmt::format("{} in {}", humanSize(outcome.summary.bytes),
                     counted(outcome.summary.entries, "file"));
}

int dataExitCode(Context& context, const ops::DataOutcome& outcome) {
  warnMissed(context, outcome.propagation.missed);
  if (outcome.error) context.progress().warning("", outcome.error->message);
  return withPropagation(outcome.propagation, outcome.error ? kExitPartial : kExitOk);
}

Result<int> runDataExport(Context& context, const std::string& instance, bool live) {
  CCTL_TRY(ops::DataRequest request, dataRequest(context, instance, STDOUT_FILENO));
  if (context.json() && !request.dry_run)
    return fail(Code::kUsage, "data export writes the archive to standard output, and no JSON");
  request.live = live;
  request.confirm = [&](const HostName& host, bool stops) {
    return stops ? context.confirm(fmt::format("Stop {} on {} during the export?", instance, host))
                 : Result<void>();
  };
  CCTL_TRY(ops::Operation * operation, context.operation());
  CCTL_TRY(const ops::DataOutcome outcome, ops::exportData(*operation, request));
  if (request.dry_run)
    context.printDryRun(fmt::format("export the data of {} from {}{}", instance, outcome.host,
                                    outcome.stops ? ", and stop it meanwhile" : ""));
  else
    context.progress().step(
        instance, fmt::format("exported {} from {}", transferText(outcome), outcome.host));
  return dataExitCode(context, outcome);
}

// Otherwise the program that writes the archive would fail with SIGPIPE.
void drainInput(const CancelToken& cancel) {
  if (::lseek(STDIN_FILENO, 0, SEEK_END) >= 0) return;
  std::vector<char> buffer(1U << 16U);
  while (!cancel.cancelled() && ::read(STDIN_FILENO, buffer.data(), buffer.size()) > 0) {
  }
}

Result<int> runDataImport(Context& context, const std::string& instance, const std::string& volume,
                          bool if_new) {
  CCTL_TRY(ops::DataRequest request, dataRequest(context, instance, STDIN_FILENO));
  request.volume = volume;
  request.if_new = if_new;
  const std::string what = volume.empty() ? "the data" : "the volume " + volume;
  request.confirm = [&](const HostName& host, bool stops) {
    if (if_new && !stops) return Result<void>();
    return context.confirmBesideInput(fmt::format("Replace {} of {} on {}{}?", what, instance, host,
                                                  stops ? ", and restart it" : ""));
  };
  CCTL_TRY(ops::Operation * operation, context.operation());
  CCTL_TRY(const ops::DataOutcome outcome, ops::importData(*operation, request));
  const int exit_code = dataExitCode(context, outcome);
  const bool is_skipped = !outcome.skipped.empty();
  if (is_skipped)
    context.progress().warning(
        instance, fmt::format("{} is skipped, because {}; to replace it, omit --if-new", what,
                              outcome.skipped));
  if (request.dry_run) {
    context.printDryRun(fmt::format("{} {} of {} on {}{}", is_skipped ? "keep" : "replace", what,
                                    instance, outcome.host,
                                    outcome.stops && !is_skipped ? ", and restart it" : ""));
    return exit_code;
  }
  if (is_skipped) drainInput(context.cancel());
  context.printEither(
      withPropagation(
          outcome.propagation,
          Json{{"format", 1},
               {"instance", instance},
               {"host", outcome.host.str()},
               {"files", outcome.summary.entries},
               {"bytes", outcome.summary.bytes},
               {"skipped", is_skipped},
               {"set_aside", outcome.set_aside.empty() ? Json() : Json(outcome.set_aside)},
               {"error", outcome.error ? Json(outcome.error->message) : Json()},
               {"exit", exit_code}}),
      is_skipped
          ? ""
          : fmt::format(
                "{}: imported {} on {}{}\n", instance, transferText(outcome), outcome.host,
                outcome.set_aside.empty() ? "" : "; the previous data is in " + outcome.set_aside));
  return exit_code;
}

Run defineDataList(CLI::App& app) {
  auto service = std::make_shared<std::string>();
  app.add_option("SERVICE", *service);
  return [service](Context& context) {
    return forEachProcess(context, *service, std::bind_front(runDataList, std::ref(context)));
  };
}

Run defineDataExport(CLI::App& app) {
  auto instance = std::make_shared<std::string>();
  auto live = std::make_shared<bool>(false);
  app.add_option("INSTANCE", *instance)->required();
  app.add_flag("--live", *live);
  return [instance, live](Context& context) { return runDataExport(context, *instance, *live); };
}

Run defineDataImport(CLI::App& app) {
  auto instance = std::make_shared<std::string>();
  auto volume = std::make_shared<std::string>();
  app.add_option("INSTANCE", *instance)->required();
  app.add_option("--volume", *volume)->type_name("NAME")->check([](const std::string& name) {
    return name.empty() ? "needs the name of a volume" : "";
  });
  auto if_new = std::make_shared<bool>(false);
  app.add_flag("--if-new", *if_new);
  return [instance, volume, if_new](Context& context) {
    return runDataImport(context, *instance, *volume, *if_new);
  };
}

}  // namespace

std::vector<Command> dataCommands() {
  return {
      {"data",
       "List, back up, restore, export and import the data of instances",
       "Instances",
       {},
       {looking({"list", "List the copies and the snapshots of the data", "", defineDataList, {}}),
        {"backup", "Make a backup now", "", defineDataBackup, {}},
        {"verify", "Prove the newest snapshot by a trial restore", "", defineDataVerify, {}},
        {"restore", "Replace an instance's data with a snapshot", "", defineDataRestore, {}},
        {"export", "Write an instance's data as a .tar.zst archive", "", defineDataExport, {}},
        {"import", "Replace an instance's data with an archive", "", defineDataImport, {}}}}};
}

}  // namespace cctl::cli
