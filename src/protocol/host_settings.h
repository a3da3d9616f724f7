// The alert programs and views that a shim runs and writes by itself.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "protocol/events.h"
#include "protocol/messages.h"

namespace cctl::protocol {

// ---- hooks -----------------------------------------------------------------------------------

// Run by the shim with the event as one JSON object on standard input, whoever is connected.
struct Hook {
  std::vector<AlertKind> on;
  std::vector<std::string> argv;  // absolute path first
  bool operator==(const Hook&) const = default;
};
// Replaces all hooks of this host; the same again is fine.
struct HooksRequest {
  std::vector<Hook> hooks;
  std::string by{};
};  // → Empty

// ---- views -----------------------------------------------------------------------------------

enum class ViewKind { kPrometheus, kNginx, kHaproxy, kPlain };
// The names of services, written by the shim for other software whenever they change.
struct View {
  ViewKind kind = ViewKind::kPlain;
  std::string path;                           // the file, absolute or below ROOT/registry/views;
                                              // of HAProxy its runtime socket
  std::vector<std::string> services;          // empty: all
  std::string port;                           // its name; empty: a service's only one
  std::string name;                           // nginx: the upstream; HAProxy: the backend
  std::vector<std::string> servers;           // HAProxy: those that may be used
  std::map<std::string, std::string> labels;  // Prometheus
  std::vector<std::string> reload;            // run after each change; an absolute path first
  bool operator==(const View&) const = default;
};
// Replaces all views of this host; the same again is fine.
struct ViewsRequest {
  std::vector<View> views;
  std::string by{};
};  // → Empty

// What the two requests above have brought last.
struct SettingsRequest {};
struct SettingsReply {
  std::vector<Hook> hooks;
  std::vector<View> views;
  std::vector<std::string> view_problems;  // what cannot be written, and why
  bool views_busy = false;                 // some are being written: it may be told in a moment
};

// Whether the views of a service show what it was changed to last.
struct StaleViewsRequest {
  std::string service;  // empty: of any
};
struct StaleViewsReply {
  std::vector<std::string> stale;   // those that show what was before, and why: "view PATH: …"
  std::vector<std::string> broken;  // the same of those that could not show the next change
  bool busy = false;                // some are being written, or their readers told
};

}  // namespace cctl::protocol
