// The remedies that depend on nothing but their subject. Pure.
#pragma once

#include <string_view>

#include "ops/advice/next_step.h"

namespace cctl::ops {

// For every message that suggests --without-data.
constexpr std::string_view kWhatIsLost =
    "all that it has stored there is then lost, and it starts empty or with an outdated copy";

enum class Remedy {
  kReadLogs,
  kSeeDependency,
  kSeeDifferences,
  kExamineHosts,
  kExamineHost,
  kSeeHostLoad,
  kSeeRegistry,
  kSeeEvents,
  kListPorts,
  kListAlerts,
  kTestAlerts,
  kValidate,
  kInstallMasters,
  kAuthorizeMasters,
  kStartMasters,
  kResumeFailover,
  kSync,
  kUndrain,
  kStoreSpec,
  kConfirmInstance,
  kRemoveService,
  kFinishRetire,
  kBackUp,
  kVerifyBackup,
  kRepairRepository,
  kStartStandby,
  kApplyDegraded,
  kRollBackDegraded,
  kUpdateIngress,
  kDeployIngress,
  kUpdateCertificate,
  kPassRoute,
  kStartSuccessor,
  kDeploySuccessor,
};

// `subject` is the host, service or instance that the command names, if it names one.
NextStep stepOf(Remedy remedy, std::string_view subject = {});

}  // namespace cctl::ops
