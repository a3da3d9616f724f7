#include "cli/format/registry_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

namespace cctl::cli {
namespace {

Json memberJson(const ops::MemberReport& report) {
  Json json = {{"host", report.member.host},
               {"acceptor", report.member.acceptor},
               {"role", report.role},
               {"state", ops::memberStateName(report.state)},
               {"epoch", report.epoch.text()},
               {"registers", report.registers},
               {"uncommitted", report.uncommitted}};
  if (!report.why.empty()) json["problem"] = report.why;
  return json;
}

size_t usableEndpoints(const ops::EtcdReport& report) {
  return static_cast<size_t>(
      std::count_if(report.endpoints.begin(), report.endpoints.end(),
                    [](const ops::EtcdEndpointReport& one) { return one.problem.empty(); }));
}

}  // namespace

std::string quorumText(const ops::RegistryReport& report) {
  if (!report.membership)
    return "registry: not founded yet; the first changing command does that\n";
  return fmt::format("registry: {} of {} members usable, {}, {}; epoch {}{}\n", report.usable(),
                     report.members.size(), report.needed(), report.quorum ? "quorum" : "NO QUORUM",
                     report.membership->epoch.text(),
                     report.membership->old ? ", members are being changed" : "");
}

Json registryJson(const ops::RegistryReport& report) {
  Json members = Json::array();
  for (const ops::MemberReport& member : report.members) members.push_back(memberJson(member));
  Json json = {{"founded", report.membership.has_value()},
               {"quorum", report.quorum},
               {"usable", report.usable()},
               {"majority", report.majority()},
               {"members", members}};
  if (!report.membership) return json;
  json["cluster_id"] = report.membership->cluster;
  json["epoch"] = report.membership->epoch.text();
  json["changing"] = report.membership->old.has_value();
  return json;
}

std::string etcdEndpointState(const ops::EtcdEndpointReport& endpoint) {
  if (!endpoint.answers) return "unreachable";
  return endpoint.problem.empty() ? "ok" : "failing";
}

std::string quorumText(const ops::EtcdReport& report) {
  const std::string head = fmt::format("registry: etcd, {} of {} endpoints usable",
                                       usableEndpoints(report), report.endpoints.size());
  if (!report.config)
    return head +
           (report.config.error().code == Code::kNoQuorum ? ", NO QUORUM\n" : ", UNUSABLE\n");
  if (report.config->state == ops::EtcdConfig::State::kAbsent)
    return fmt::format("{}, quorum; {} is not initialized\n", head, report.prefix);
  return fmt::format("{}, quorum; {} is {}, incarnation {}\n", head, report.prefix,
                     ops::etcdStateName(report.config->state), report.config->incarnation);
}

Json registryJson(const ops::EtcdReport& report) {
  Json endpoints = Json::array();
  for (const ops::EtcdEndpointReport& one : report.endpoints) {
    Json json = {{"endpoint", one.endpoint}, {"state", etcdEndpointState(one)}};
    if (const auto& status = one.status)
      json.update({{"leader", status->leads},
                   {"version", status->version},
                   {"db_bytes", status->db_bytes}});
    if (!one.problem.empty()) json["problem"] = one.problem;
    endpoints.push_back(json);
  }
  Json json = {{"engine", "etcd"},
               {"prefix", report.prefix},
               {"quorum", report.config.has_value()},
               {"usable", usableEndpoints(report)},
               {"endpoints", endpoints}};
  if (report.problem) json["problem"] = report.problem->message;
  if (!report.config) return json;
  json["founded"] = report.config->state != ops::EtcdConfig::State::kAbsent;
  json["state"] = ops::etcdStateName(report.config->state);
  json["incarnation"] = report.config->incarnation;
  return json;
}

}  // namespace cctl::cli
