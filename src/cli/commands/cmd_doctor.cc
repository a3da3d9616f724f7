// doctor
#include <CLI/CLI.hpp>
#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

#include "base/build.h"
#include "cli/command.h"
#include "cli/commands/registry_etcd.h"
#include "cli/exit_codes.h"
#include "cli/format/doctor_text.h"
#include "cli/format/outage_text.h"
#include "cli/format/problems_text.h"
#include "cli/format/registry_text.h"
#include "cli/format/report.h"
#include "cli/terminal/wrap.h"
#include "model/config/master_service.h"
#include "ops/doctor/remedies_host.h"
#include "ops/effects/host_settings.h"
#include "ops/masters/master_logins.h"
#include "ops/masters/signer_drift.h"
#include "ops/queries/doctor.h"
#include "ops/queries/status_snapshots.h"
#include "serve/core/member_monitor.h"
#include "transport/shell_quote.h"

namespace cctl::cli {
namespace {

struct Examination {
  std::vector<ops::HostExam> exams;
  Result<ops::RegistryReport> registry;
  std::vector<ops::Finding> findings;
  OutageReport outages{};
  serve::ClusterProblems problems{};
  std::optional<ops::EtcdReport> etcd{};  // replaces `registry` if the engine is etcd
};

size_t hostsWithFindings(const Examination& examination) {
  std::set<HostName> hosts;
  for (const ops::Finding& finding : examination.findings)
    if (!finding.host.empty()) hosts.insert(finding.host);
  return hosts.size();
}

// Hosts about which the same is to be said.
struct Group {
  ops::Finding finding;  // of the first
  std::vector<HostName> hosts;
};

// What to do, as if it were about `host`.
ops::Remedies remediesOn(const Inventory& inventory, ops::Finding finding,
                         const std::string& host) {
  finding.host = HostName(host);
  return ops::forFinding(inventory, finding);
}

bool alike(const Inventory& inventory, const ops::Finding& a, const ops::Finding& b) {
  return a.level == b.level && !a.host.empty() && !b.host.empty() &&
         findingText(inventory, a) == findingText(inventory, b) &&
         ops::forFinding(inventory, a) == remediesOn(inventory, b, a.host.str());
}

// What is bad first.
std::vector<Group> grouped(const Inventory& inventory, const std::vector<ops::Finding>& findings) {
  std::vector<Group> groups;
  for (const ops::Finding& finding : findings) {
    const auto same = std::find_if(groups.begin(), groups.end(), [&](const Group& group) {
      return alike(inventory, group.finding, finding);
    });
    if (same == groups.end())
      groups.push_back({finding, {finding.host}});
    else
      same->hosts.push_back(finding.host);
  }
  std::stable_sort(groups.begin(), groups.end(), [](const Group& a, const Group& b) {
    return a.finding.level > b.finding.level;
  });
  return groups;
}

// These are printed below the findings, and do not change the exit code.
bool isAboutOutage(const serve::ClusterProblem& problem) {
  return (problem.kind == serve::ProblemKind::kHost &&
          (problem.since || !problem.services.empty())) ||
         problem.kind == serve::ProblemKind::kBrake ||
         problem.kind == serve::ProblemKind::kFailoverPaused ||
         problem.kind == serve::ProblemKind::kNoLeader;
}

std::string examinationText(Context& context, const Examination& examination) {
  const Inventory& inventory = **context.inventory();
  std::string text;
  for (const Group& group : grouped(inventory, examination.findings)) {
    const FindingText words = findingText(inventory, group.finding);
    const bool is_problem = group.finding.trouble == ops::Trouble::kProblem ||
                            group.finding.trouble == ops::Trouble::kNoBackup;
    const std::string whose =
        group.finding.host.empty() ? (is_problem ? "cluster" : "registry") : foldHosts(group.hosts);
    const bool bad = group.finding.level == ops::Level::kBad;
    text +=
        printedText({.headline = fmt::format("{}: {}{}: {}", whose,
                                             bad ? "" : "warning: ", words.check, words.problem),
                     .is_bad = bad,
                     .next = remediesOn(inventory, group.finding, ssh::shellQuote(whose))},
                    context.painter());
  }
  serve::ClusterProblems outages = examination.problems;
  std::erase_if(outages, [](const auto& one) { return !isAboutOutage(one); });
  text += problemsText(outages, context.painter()) + leaderText(examination.outages.supervision);
  if (examination.etcd)
    text += quorumText(*examination.etcd);
  else if (examination.registry)
    text += quorumText(*examination.registry);
  const auto bad = std::count_if(examination.findings.begin(), examination.findings.end(),
                                 [](const auto& one) { return one.level == ops::Level::kBad; });
  if (examination.findings.empty() && !outages.empty())
    return text + fmt::format("doctor: nothing else is wrong on {}\n",
                              counted(examination.exams.size(), "host"));
  if (examination.findings.empty())
    return text + fmt::format("doctor: nothing is wrong on {}\n",
                              counted(examination.exams.size(), "host"));
  if (std::ranges::all_of(examination.findings, [](const auto& one) {
        return one.host.empty() && one.trouble == ops::Trouble::kProblem;
      }))
    return text + fmt::format("doctor: {}; nothing is wrong on {}\n",
                              counted(examination.findings.size(), "finding"),
                              counted(examination.exams.size(), "host"));
  return text +
         fmt::format("doctor: {}{} on {} of {}\n", counted(examination.findings.size(), "finding"),
                     bad > 0 ? fmt::format(", {} of them bad,", bad) : "",
                     hostsWithFindings(examination), counted(examination.exams.size(), "host"));
}

Json examinationJson(const Inventory& inventory, const Examination& examination) {
  Json hosts = Json::array(), findings = Json::array();
  for (const ops::HostExam& exam : examination.exams) {
    Json json = {{"host", exam.host.str()}, {"reachable", !exam.error}};
    if (exam.error) {
      json["error"] = exam.error->message;
    } else {
      json["shim_version"] = exam.hello.version;
      json["shim_commit_time"] = exam.hello.commit_time;
    }
    hosts.push_back(json);
  }
  for (const ops::Finding& finding : examination.findings)
    findings.push_back(findingJson(inventory, finding));
  const Result<ops::RegistryReport>& registry = examination.registry;
  Json json = {
      {"format", 1},
      {"hosts", hosts},
      {"registry", registry ? registryJson(*registry) : Json{{"error", registry.error().message}}},
      {"findings", findings},
      {"problems", problemListJson(examination.problems)}};
  if (examination.etcd) json["registry"] = registryJson(*examination.etcd);
  addOutageJson(examination.outages, json);
  return json;
}

// 2 when something is bad; 4 when all that is bad is that hosts cannot be reached, and what comes
// of that for the registry.
int exitCodeOfFindings(const std::vector<ops::Finding>& findings) {
  std::set<HostName> unreachable;
  for (const ops::Finding& finding : findings)
    if (finding.trouble == ops::Trouble::kUnreachable) unreachable.insert(finding.host);
  int code = kExitOk;
  for (const ops::Finding& finding : findings) {
    if (finding.level != ops::Level::kBad) continue;
    const bool follows = finding.trouble == ops::Trouble::kNoQuorum && !unreachable.empty();
    if (unreachable.count(finding.host) == 0 && !follows) return kExitFailed;
    code = kExitUnreachable;
  }
  return code;
}

// Before the first deploy there is no registry, and nothing is wrong with it.
bool isUntouched(const Examination& examination, const Inventory& inventory) {
  const std::vector<ops::HostExam>& exams = examination.exams;
  return exams.size() == inventory.hosts.size() &&
         std::all_of(exams.begin(), exams.end(), [](const ops::HostExam& exam) {
           return exam.error && ops::hasNoShim(*exam.error);
         });
}

// Damaged or removed there, or edited here since the last change.
Result<std::vector<ops::Finding>> findOtherSettings(Context& context,
                                                    const std::vector<HostName>& hosts) {
  CCTL_TRY(ops::Operation * operation, context.operation());
  ops::HostErrors unreachable;
  const auto connections = ops::connectedOf(operation->fleet, hosts, unreachable);
  std::vector<ops::Finding> findings;
  for (const auto& [host, names] : ops::settingsBehind(*operation, connections))
    findings.push_back(
        {.host = host,
         .trouble = ops::Trouble::kDamaged,
         .detail = fmt::format("its {} are not those of the inventory", fmt::join(names, " and ")),
         .names = {},
         .next = {stepOf(ops::Remedy::kSync)}});
  return findings;
}

// The examination of the hosts and of the registry goes deeper than the common list does.
bool isFoundAlready(const serve::ClusterProblem& problem) {
  using Kind = serve::ProblemKind;
  const bool is_restored_registry = problem.kind == Kind::kRegistry && problem.host.empty();
  return problem.service.empty() && !is_restored_registry && problem.kind != Kind::kAlert &&
         problem.kind != Kind::kUndelivered && problem.kind != Kind::kExpiry &&
         problem.kind != Kind::kMachine && problem.kind != Kind::kOvercommitted;
}

// Without a registry, these are the problems that the hosts alone show.
void addProblems(ops::Operation& operation, bool has_registry, Examination& examination) {
  const bool has_quorum =
      has_registry && std::ranges::count(examination.findings, ops::Trouble::kNoQuorum,
                                         &ops::Finding::trouble) == 0;
  ops::WantedView wanted;
  if (has_quorum)
    wanted = ops::readWanted(operation);
  else
    wanted.error = Error{Code::kNoQuorum, ""};
  std::map<HostName, Result<ops::HostReport>> reports;
  std::set<HostName> unreachable;
  for (const ops::HostExam& exam : examination.exams) {
    ops::HostReport report{{}, exam.instances};
    report.status.faults.is_new_machine = exam.hello.is_new_machine;
    report.status.memory_total = exam.memory_total;
    report.status.cpus = exam.cpus;
    if (exam.reply) {
      report.status.disk_free = exam.reply->disk_free;
      report.status.disk_total = exam.reply->disk_total;
      report.status.disks = exam.reply->disks;
    }
    reports.emplace(exam.host, exam.error ? Result<ops::HostReport>(fail(*exam.error)) : report);
    if (exam.error && exam.error->code == Code::kUnreachable) unreachable.insert(exam.host);
  }
  const Inventory& inventory = operation.inventory();
  if (has_registry) {
    examination.outages = outageReport(inventory, wanted.supervision, wanted.desired, unreachable);
    ops::addDetails(operation, reports, nullptr, wanted);
    examination.problems = serve::problemsOf(
        {inventory, reports, wanted, nullptr,
         examination.etcd ? serve::faultsOf(*examination.etcd)
                          : serve::faultsOf(*examination.registry),
         readOpenAlerts(operation, wanted),
         has_quorum ? serve::runClusterChecks(operation, reports) : serve::ClusterChecks()});
  } else {
    examination.problems = serve::problemsOf({inventory, reports, wanted});
    std::erase_if(examination.problems, isFoundAlready);
  }
  for (const serve::ClusterProblem& one : examination.problems)
    if (!isFoundAlready(one)) examination.findings.push_back(findingOf(one));
}

void addMasterLogins(ops::Operation& operation, Examination& examination) {
  if (std::ranges::count(examination.findings, ops::Trouble::kNoQuorum, &ops::Finding::trouble) >
          0 ||
      std::ranges::count(examination.problems, serve::ProblemKind::kLockedOut,
                         &serve::ClusterProblem::kind) > 0)
    return;
  std::vector<HostName> reachable;
  for (const ops::HostExam& exam : examination.exams)
    if (!exam.error) reachable.push_back(exam.host);
  for (const auto& [host, text] : ops::findFailingMasterLogins(operation, reachable))
    examination.findings.push_back({.host = host,
                                    .trouble = ops::Trouble::kProblem,
                                    .level = ops::Level::kBad,
                                    .detail = text,
                                    .names = {kMasterService},
                                    .next = {stepOf(ops::Remedy::kAuthorizeMasters)}});
}

// The other findings report a registry or masters that do not answer.
void addSignerDrift(ops::Operation& operation, Examination& examination) {
  if (std::ranges::count(examination.findings, ops::Trouble::kNoQuorum, &ops::Finding::trouble) > 0)
    return;
  const Result<ops::SignerDrift> drift = ops::findSignerDrift(operation);
  if (!drift || drift->text.empty()) return;
  examination.findings.push_back(
      {.host = HostName(),
       .trouble = ops::Trouble::kProblem,
       .detail = drift->text + (drift->is_outdated ? "; this checkout may be outdated" : ""),
       .names = {kMasterService},
       .next = {stepOf(ops::Remedy::kSync)}});
}

// Both return whether the registry is initialized.
Result<bool> addBuiltinFindings(Context& context, const std::vector<HostName>& hosts,
                                Examination& examination) {
  CCTL_TRY(registry::QuorumRegisters * registers, context.registers());
  examination.registry = ops::examineRegistry(*registers);
  for (ops::Finding& finding :
       ops::findRegistryTroubles(**context.inventory(), examination.registry, hosts))
    examination.findings.push_back(std::move(finding));
  return examination.registry && examination.registry->membership;
}

Result<bool> addEtcdFindings(Context& context, Examination& examination) {
  CCTL_TRY(examination.etcd, examineEtcd(context));
  const ops::EtcdReport& etcd = *examination.etcd;
  std::vector<ops::Finding>& findings = examination.findings;
  std::erase_if(findings, [](const ops::Finding& finding) {
    return finding.trouble == ops::Trouble::kNoRegistry;  // no host is a member
  });
  const auto add = [&](ops::Level level, const std::string& detail) {
    findings.push_back({HostName(), ops::Trouble::kEtcd, level, detail, {}});
  };
  if (etcd.problem) {
    add(ops::Level::kBad, etcd.problem->message);
    return false;
  }
  for (const ops::EtcdEndpointReport& endpoint : etcd.endpoints)
    if (!endpoint.problem.empty())
      add(endpoint.answers ? ops::Level::kBad : ops::Level::kWarning, endpoint.problem);
  return etcd.config->state == ops::EtcdConfig::State::kActive;
}

Result<int> runDoctor(Context& context) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  CCTL_TRY(const std::vector<HostName> hosts, context.limitedHosts());
  CCTL_TRY(ops::Fleet * fleet, context.fleet());
  context.progress().phase("looking at " + counted(hosts.size(), "host"));
  CCTL_CHECK(context.anyRegisters());
  Examination examination{ops::examineHosts(*fleet, hosts, &context.cancel()), {}, {}};
  for (const ops::HostExam& exam : examination.exams)
    for (ops::Finding& finding : ops::findTroubles(*inventory, exam, thisBuild()))
      examination.findings.push_back(std::move(finding));
  examination.findings.append_range(ops::findMissingBackups(*inventory));
  CCTL_TRY(const bool is_initialized, inventory->registry_engine == RegistryEngine::kEtcd
                                          ? addEtcdFindings(context, examination)
                                          : addBuiltinFindings(context, hosts, examination));
  // Before the first deploy they were never brought.
  if (is_initialized) {
    CCTL_TRY(std::vector<ops::Finding> others, findOtherSettings(context, hosts));
    std::move(others.begin(), others.end(), std::back_inserter(examination.findings));
  }
  CCTL_TRY(ops::Operation * operation, context.operation());
  addProblems(*operation, is_initialized, examination);
  if (is_initialized) {
    addMasterLogins(*operation, examination);
    addSignerDrift(*operation, examination);
  }
  if (isUntouched(examination, *inventory))
    std::erase_if(examination.findings, [&](const ops::Finding& finding) {
      const bool is_about_etcd = examination.etcd && finding.host.empty();
      return finding.trouble != ops::Trouble::kNoShim && !is_about_etcd;
    });
  if (context.cancel().cancelled()) return kExitInterrupted;
  if (context.json())
    context.printJson(examinationJson(*inventory, examination));
  else
    context.print(wrapped(examinationText(context, examination), context.painter().tableColumns()));
  return exitCodeOfFindings(examination.findings);
}

}  // namespace

std::vector<Command> doctorCommands() {
  return {looking({"doctor",
                   "Diagnose problems on the hosts and suggest fixes",
                   "Hosts",
                   [](CLI::App&) -> Run { return runDoctor; },
                   {}})};
}

}  // namespace cctl::cli
