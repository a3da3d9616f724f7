#include "cli/command.h"

#include <iterator>

namespace cctl::cli {

std::vector<Command> commandTable() {
  std::vector<Command> table;
  for (auto part : {inventoryCommands(), hostCommands(),     doctorCommands(),   releaseCommands(),
                    deployCommands(),    changeCommands(),   scaleCommands(),    moveCommands(),
                    rebalanceCommands(),
                    planCommands(),      playCommands(),     statusCommands(),   watchCommands(),
                    nameCommands(),      tunnelCommands(),   registryCommands(), coreCommands(),
                    recordCommands(),    retireCommands(),   runCommands(),      dataCommands(),
                    serveCommands(),     failoverCommands(), alertCommands(),    tokenCommands(),
                    otherCommands()})
    table.insert(table.end(), std::make_move_iterator(part.begin()),
                 std::make_move_iterator(part.end()));
  return table;
}

}  // namespace cctl::cli
