#include "serve/master/master_context.h"

namespace cctl::serve {

ops::Identity masterIdentity(const Term* term) {
  static const ops::Identity process = ops::currentIdentity();
  ops::Identity identity = process;
  identity.login = "master";
  identity.ci_job.clear();
  identity.term = term == nullptr ? 0 : term->number;
  return identity;
}

void MasterContext::announce(std::string kind, const HostName& host,
                             const std::optional<InstanceId>& instance, const std::string& text,
                             bool is_alert) const {
  ClusterEvent event;
  event.kind = std::move(kind);
  event.host = host.str();
  if (instance) {
    event.service = instance->service.str();
    event.index = instance->index;
  }
  event.text = text;
  event.is_alert = is_alert;
  announce(std::move(event));
}

void MasterContext::announce(ClusterEvent event) const {
  const std::string subject = event.service.empty()
                                  ? event.host
                                  : InstanceId{ServiceName(event.service), event.index}.text();
  log(subject.empty() ? event.text : subject + ": " + event.text);
  event.at = runtime.clock->wall();
  model.addEvent(std::move(event));
}

MasterOperation::MasterOperation(const MasterContext& context, std::shared_ptr<Term> term,
                                 std::string command)
    : context_(context),
      term_(std::move(term)),
      hosts_(context.sessions, context.model.inventory(), *this,
             term_ ? &term_->cancel : &context.stopping),
      registers_(context.registers),
      operation_{hosts_,
                 registers_,
                 *this,
                 hosts_.cancel(),
                 masterIdentity(term_.get()),
                 std::move(command)} {
  operation_.secrets.runs_sources = false;
}

void MasterOperation::onEvent(const ops::OpEvent& event) {
  if (event.kind == ops::OpEventKind::kWarning)
    context_.log(event.subject.empty() ? event.text : event.subject + ": " + event.text);
}

}  // namespace cctl::serve
