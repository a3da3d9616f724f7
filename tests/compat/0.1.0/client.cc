// A program written against include/clusterctl/ of 0.1.0. It stops compiling if a declaration
// disappears or changes type. Usage: client SOCKET SERVICE prints the service's endpoints.
#include <clusterctl/naming.h>
#include <clusterctl/naming_c.h>
#include <clusterctl/ready.h>

#include <cstdio>
#include <type_traits>

namespace {

using clusterctl::Endpoint;
using clusterctl::EndpointState;
using clusterctl::Naming;
using clusterctl::NamingOptions;
using clusterctl::NamingThread;
using clusterctl::Service;
using clusterctl::Source;
using std::string;
using std::chrono::milliseconds;

// Compiles only if the argument, or one of its overloads, has the type T.
template <typename T>
void has(T /*declaration*/) {}

void checkValues() {
  has<string Endpoint::*>(&Endpoint::instance);
  has<string Endpoint::*>(&Endpoint::host);
  has<string Endpoint::*>(&Endpoint::address);
  has<std::map<string, uint16_t> Endpoint::*>(&Endpoint::ports);
  has<string Endpoint::*>(&Endpoint::version);
  has<EndpointState Endpoint::*>(&Endpoint::state);
  has<bool (Endpoint::*)() const>(&Endpoint::isReady);
  has<uint16_t (Endpoint::*)(const string&) const>(&Endpoint::port);
  has<bool>(Endpoint{} == Endpoint{});
  has<uint16_t>(Endpoint{}.port());
  for (const auto state : {EndpointState::kReady, EndpointState::kUnhealthy,
                           EndpointState::kDraining, EndpointState::kOther})
    has<EndpointState>(state);
  for (const auto source : {Source::kSocket, Source::kFile}) has<Source>(source);

  has<string Service::*>(&Service::name);
  has<bool Service::*>(&Service::known);
  has<uint64_t Service::*>(&Service::revision);
  has<std::vector<Endpoint> Service::*>(&Service::endpoints);
  has<bool Service::*>(&Service::confirmed);
  has<Source Service::*>(&Service::source);
  has<std::vector<Endpoint> (Service::*)() const>(&Service::ready);

  has<string NamingOptions::*>(&NamingOptions::socket);
  has<string NamingOptions::*>(&NamingOptions::registry);
  has<milliseconds NamingOptions::*>(&NamingOptions::retry_first);
  has<milliseconds NamingOptions::*>(&NamingOptions::retry_most);
}

void checkClients() {
  using OnChange = std::function<void(const Service&)>;
  static_assert(std::is_same_v<Naming::OnChange, OnChange>);
  static_assert(Naming::kMaxWatches >= 256);
  static_assert(std::is_default_constructible_v<Naming>);
  has<bool (Naming::*)(const string&, OnChange)>(&Naming::watch);
  has<void (Naming::*)(const string&)>(&Naming::unwatch);
  has<const Service* (Naming::*)(const string&) const>(&Naming::find);
  has<int (Naming::*)() const>(&Naming::fd);
  has<void (Naming::*)()>(&Naming::process);
  has<bool (Naming::*)(milliseconds)>(&Naming::wait);
  has<const Service* (Naming::*)(const string&, milliseconds)>(&Naming::waitFor);
  has<bool (Naming::*)() const>(&Naming::isConnected);
  has<const string& (Naming::*)() const>(&Naming::error);

  using Snapshot = std::shared_ptr<const Service>;
  static_assert(std::is_default_constructible_v<NamingThread>);
  static_assert(std::is_constructible_v<NamingThread, NamingOptions>);
  has<bool (NamingThread::*)(const string&, OnChange)>(&NamingThread::watch);
  has<void (NamingThread::*)(const string&)>(&NamingThread::unwatch);
  has<Snapshot (NamingThread::*)(const string&) const>(&NamingThread::find);
  has<Snapshot (NamingThread::*)(const string&, milliseconds) const>(&NamingThread::waitFor);
  has<bool (NamingThread::*)() const>(&NamingThread::isConnected);
  has<string (NamingThread::*)() const>(&NamingThread::error);
}

void checkCValues() {
  static_assert(CLUSTERCTL_READY == 0 && CLUSTERCTL_UNHEALTHY == 1);
  static_assert(CLUSTERCTL_DRAINING == 2 && CLUSTERCTL_OTHER == 3);
  static_assert(CLUSTERCTL_FROM_SOCKET == 0 && CLUSTERCTL_FROM_FILE == 1);
  has<const char* clusterctl_port::*>(&clusterctl_port::name);
  has<uint16_t clusterctl_port::*>(&clusterctl_port::port);

  using CEndpoint = clusterctl_endpoint;
  for (const auto text :
       {&CEndpoint::instance, &CEndpoint::host, &CEndpoint::address, &CEndpoint::version})
    has<const char* CEndpoint::*>(text);
  has<int CEndpoint::*>(&CEndpoint::state);
  has<const clusterctl_port * CEndpoint::*>(&CEndpoint::ports);
  has<size_t CEndpoint::*>(&CEndpoint::port_count);

  using CService = clusterctl_service;
  has<const char* CService::*>(&CService::name);
  for (const auto number : {&CService::known, &CService::confirmed, &CService::source})
    has<int CService::*>(number);
  has<uint64_t CService::*>(&CService::revision);
  has<const CEndpoint * CService::*>(&CService::endpoints);
  has<size_t CService::*>(&CService::endpoint_count);
}

void checkCFunctions() {
  using Handle = clusterctl_naming;
  static_assert(std::is_same_v<clusterctl_on_change, void (*)(const clusterctl_service*, void*)>);
  has<Handle* (*)(const char*)>(clusterctl_naming_open);
  has<void (*)(Handle*)>(clusterctl_naming_close);
  has<int (*)(Handle*, const char*, clusterctl_on_change, void*)>(clusterctl_naming_watch);
  has<void (*)(Handle*, const char*)>(clusterctl_naming_unwatch);
  has<const clusterctl_service* (*)(Handle*, const char*)>(clusterctl_naming_find);
  has<int (*)(const Handle*)>(clusterctl_naming_fd);
  has<int (*)(Handle*)>(clusterctl_naming_process);
  has<int (*)(Handle*, int)>(clusterctl_naming_wait);
  has<int (*)(const Handle*)>(clusterctl_naming_is_connected);
  has<const char* (*)(const Handle*)>(clusterctl_naming_error);
  has<uint16_t (*)(const clusterctl_endpoint*, const char*)>(clusterctl_endpoint_port);

  for (const auto function : {clusterctl_notify, clusterctl_status, clusterctl_listen_fd})
    has<int (*)(const char*)>(function);
  for (const auto function : {clusterctl_ready, clusterctl_stopping, clusterctl_watchdog})
    has<int (*)()>(function);
  has<uint64_t (*)()>(clusterctl_watchdog_usec);
}

}  // namespace

int main(int argc, char** argv) {
  checkValues();
  checkClients();
  checkCValues();
  checkCFunctions();
  if (argc != 3) return 64;
  NamingOptions options;
  options.socket = argv[1];
  Naming naming(options);
  if (!naming.watch(argv[2])) return 1;
  const Service* service = naming.waitFor(argv[2], std::chrono::seconds(60));
  if (service == nullptr) return 1;
  for (const Endpoint& endpoint : service->ready())
    std::printf("%s:%u\n", endpoint.address.c_str(), unsigned{endpoint.port("main")});
  return 0;
}
