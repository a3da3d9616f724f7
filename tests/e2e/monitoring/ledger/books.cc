#include <mutex>

void closeBooks() {
  static std::mutex mutex;
  mutex.lock();
  mutex.lock();
}
