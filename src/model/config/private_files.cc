#include "model/config/private_files.h"

namespace cctl {

std::map<std::string, std::string> privateFilesOf(const Inventory& inventory) {
  std::map<std::string, std::string> files;
  const auto add_source = [&](const std::optional<SecretSource>& source, const std::string& key) {
    if (!source || source->kind != SecretSource::Kind::kFile) return;
    const bool is_relative = !source->name.starts_with('/') && !source->name.starts_with("~/");
    const std::string base = is_relative ? inventory.directory + "/" : "";
    if (source->differsByHost())
      for (const auto& [name, host] : inventory.hosts)
        files.emplace(base + source->forHost(name.str(), host.knownAddress()).name, key);
    else
      files.emplace(base + source->name, key);
  };
  const auto add_secrets = [&](const auto& owner) {
    add_source(owner.secrets_from, "secrets_from");
    for (const auto& [name, source] : owner.secret_sources) add_source(source, "secrets." + name);
  };
  add_secrets(inventory);
  for (const auto& [name, manifest] : inventory.services) add_secrets(manifest);
  // A public key as the identity only selects a key of the agent.
  for (const auto& [name, host] : inventory.hosts)
    if (host.ssh.identity_file && !host.ssh.identity_file->ends_with(".pub"))
      files.emplace(*host.ssh.identity_file, "ssh.identity_file");
  if (inventory.serve.tls) files.emplace(inventory.serve.tls->key, "serve.tls.key");
  if (inventory.etcd) {
    add_source(inventory.etcd->password, "registry.password");
    if (!inventory.etcd->key_file.empty())
      files.emplace(inventory.etcd->key_file, "registry.tls.key");
  }
  return files;
}

}  // namespace cctl
