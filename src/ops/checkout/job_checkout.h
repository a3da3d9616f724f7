// What a master knows of the CI job that asks for a deploy.
#pragma once

#include <memory>
#include <string>

namespace cctl::ops {

struct JobSettings;

struct JobCheckout {
  std::string manifest{};   // its manifestDigest(); empty if the job has no manifest
  std::string variables{};  // its variablesDigest()
  std::shared_ptr<const JobSettings> settings{};  // only with `may_send_settings`
  // What the CI job's token allows.
  bool may_send_settings = false;
  bool allows_privileged = false;
};

}  // namespace cctl::ops
