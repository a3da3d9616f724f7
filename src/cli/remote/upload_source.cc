#include "cli/remote/upload_source.h"

#include <memory>

#include "base/file.h"
#include "base/temp_dir.h"
#include "cli/commands/release_image.h"
#include "cli/context.h"
#include "ops/checkout/git.h"

namespace cctl::cli {

Result<UploadSource> uploadFromStore(const release::ReleaseStore& store, const ServiceName& name,
                                     const Version& version) {
  UploadSource source;
  CCTL_TRY(source.header.release, store.load(name, version));
  CCTL_TRY(const auto signatures, store.signatures(source.header.release));
  for (const release::StoredSignature& one : signatures)
    source.header.signatures.push_back(one.text);
  source.provide = [directory = store.filesDirectory(name, version)](const auto&) {
    return directory;
  };
  source.commit = ops::readSourceCommit(store, source.header.release);
  return source;
}

Result<UploadSource> uploadFromSource(Context& context, const release::ReleaseStore& store,
                                      const ServiceName& name, const Version& version,
                                      const SourceOptions& from) {
  if (!from.image.empty()) {
    CCTL_TRY(ListedImage listed, listImage(context, store, name, version, from));
    const auto unpack = [image = listed.image](const auto& files) -> Result<std::string> {
      std::string directory = image->makeScratchPath();
      CCTL_CHECK(image->write(files, directory));
      return directory;
    };
    return UploadSource{{std::move(listed.release)}, unpack};
  }
  if (isDirectory(from.source)) {  // the master refuses a file that changes meanwhile
    CCTL_TRY(release::AddOutcome listed, addRelease(context, store, name, version, from, true));
    UploadSource source{{std::move(listed.release)},
                        [directory = from.source](const auto&) { return directory; }};
    if (const auto commit = ops::gitCommitOf(from.source, &context.cancel()))
      source.commit = *commit;
    return source;
  }
  CCTL_TRY(TempDir made, TempDir::create("clusterctl-upload"));
  const release::ReleaseStore temporary(made.path());
  CCTL_CHECK(addRelease(context, temporary, name, version, from, false));
  CCTL_TRY(UploadSource source, uploadFromStore(temporary, name, version));
  source.provide = [held = std::make_shared<TempDir>(std::move(made)),
                    provide = source.provide](const auto& files) { return provide(files); };
  return source;
}

}  // namespace cctl::cli
