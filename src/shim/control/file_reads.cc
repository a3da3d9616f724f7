#include "shim/control/file_reads.h"

#include <unistd.h>

#include <cerrno>
#include <string>
#include <utility>

#include "protocol/messages.h"
#include "protocol/sparse_file.h"

namespace cctl::shim {
namespace {

// Sends one part in each turn of the loop, so that a file of many GB delays no restart.
class PacedRead : public Request {
 public:
  PacedRead(EventLoop& loop, Responder responder) : responder_(std::move(responder)), loop_(loop) {
    wake();
  }

  void onDrained() final { wake(); }

 protected:
  // False at the end.
  virtual Result<bool> sendPart() = 0;

  const Responder responder_;

 private:
  void wake() {
    if (!turn_.pending()) turn_ = loop_.after(Millis(0), [this] { pump(); });
  }

  void pump() {
    if (responder_.congested()) return;  // onDrained() continues
    const Result<bool> has_more = sendPart();
    if (!has_more) return responder_.error(has_more.error());
    if (!*has_more) return responder_.reply(protocol::encodeReply(protocol::Empty{}));
    wake();
  }

  EventLoop& loop_;
  Timer turn_;
};

class FileRead final : public PacedRead {
 public:
  FileRead(EventLoop& loop, Fd file, const Responder& responder, NextFile next)
      : PacedRead(loop, responder), file_(std::move(file)), next_(std::move(next)) {}

 private:
  Result<bool> sendPart() override {
    const ssize_t got = file_ ? ::read(file_.get(), buffer_.data(), buffer_.size()) : 0;
    if (got < 0) return failErrno(errno, "reading the file");
    responder_.data({buffer_.data(), static_cast<size_t>(got)});
    if (got > 0 || !next_) return got > 0;
    CCTL_TRY(file_, next_());
    return static_cast<bool>(file_);
  }

  Fd file_;
  NextFile next_;
  std::string buffer_ = std::string(protocol::kMaxDataPayload, '\0');
};

class SparseRead final : public PacedRead {
 public:
  SparseRead(EventLoop& loop, Fd file, const Responder& responder)
      : PacedRead(loop, responder), reader_(std::move(file)) {}

 private:
  Result<bool> sendPart() override {
    CCTL_TRY(const auto frames, reader_.next());
    for (const std::string& frame : frames) responder_.data(frame);
    return !reader_.hasEnded();
  }

  protocol::SparseFileReader reader_;
};

}  // namespace

std::shared_ptr<Request> beginFileRead(EventLoop& loop, Fd file, const Responder& responder,
                                       NextFile next) {
  return std::make_shared<FileRead>(loop, std::move(file), responder, std::move(next));
}

std::shared_ptr<Request> beginSparseRead(EventLoop& loop, Fd file, const Responder& responder) {
  return std::make_shared<SparseRead>(loop, std::move(file), responder);
}

}  // namespace cctl::shim
