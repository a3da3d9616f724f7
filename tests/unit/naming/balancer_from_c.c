/* The balancer as a C compiler sees it, with a fixed list. */
#include "clusterctl/balancer_c.h"

int port_that_answers_from_c(int answering_port);

/* Returns the port of the last attempt, or -1 if there was none. */
int port_that_answers_from_c(int answering_port) {
  const clusterctl_port ports[] = {{"main", 80}, {"main", 81}};
  const clusterctl_endpoint list[] = {{.address = "::1", .ports = &ports[0], .port_count = 1},
                                      {.address = "::1", .ports = &ports[1], .port_count = 1}};
  clusterctl_balancer* balancer = clusterctl_balancer_open(NULL);
  clusterctl_balancer_update(balancer, list, 2);
  clusterctl_call* call = clusterctl_call_open(balancer);
  clusterctl_balancer_close(balancer);

  int port = -1;
  const clusterctl_endpoint* endpoint;
  while ((endpoint = clusterctl_call_next(call))) {
    port = clusterctl_endpoint_port(endpoint, "main");
    clusterctl_call_report(call, port == answering_port);
  }
  clusterctl_call_close(call);
  return port;
}
