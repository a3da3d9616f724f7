/* The balancer for C; balancer.h has its rules.
 *
 *   clusterctl_balancer *orders = clusterctl_balancer_open(NULL);
 *   clusterctl_balancer_update(orders, service->endpoints, service->endpoint_count);
 *
 *   clusterctl_call *call = clusterctl_call_open(orders);
 *   const clusterctl_endpoint *endpoint;
 *   while ((endpoint = clusterctl_call_next(call))) clusterctl_call_report(call, ask(endpoint));
 *   clusterctl_call_close(call);
 *
 * Any thread may use a balancer. A call is for one thread at a time, and may outlive its
 * balancer. Nothing is thrown. */
#ifndef CLUSTERCTL_BALANCER_C_H
#define CLUSTERCTL_BALANCER_C_H

#include <stddef.h>
#include <stdint.h>

#include "clusterctl/naming_c.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct clusterctl_balancer clusterctl_balancer;
typedef struct clusterctl_call clusterctl_call;

/* A field that is 0 or NULL has its default. */
typedef struct clusterctl_balancer_options {
  uint32_t avoid_first_ms; /* how long a failed endpoint is avoided at first: 1000 */
  uint32_t avoid_most_ms;  /* the limit of the doubling: 10000 */
  /* For tests. The clock is monotonic, and runs under the balancer's lock. */
  uint64_t seed;
  int64_t (*clock_ms)(void* context);
  void* clock_context;
} clusterctl_balancer_options;

/* `options` may be NULL. Returns NULL if memory ran out. */
clusterctl_balancer* clusterctl_balancer_open(const clusterctl_balancer_options* options);
void clusterctl_balancer_close(clusterctl_balancer* balancer);

/* Replaces the list with a copy of `endpoints`, in which a NULL string counts as empty. Call it
 * from a clusterctl_on_change, or once with a fixed list. Returns 0, or -1 if memory ran out; the
 * old list then stays. */
int clusterctl_balancer_update(clusterctl_balancer* balancer, const clusterctl_endpoint* endpoints,
                               size_t count);

/* One call, with its retries. Returns NULL if memory ran out; the functions below take that as a
 * call without endpoints. */
clusterctl_call* clusterctl_call_open(clusterctl_balancer* balancer);
/* Begins an attempt, and returns its endpoint, which is valid until the next _next() or _close().
 * NULL after a success, if no endpoint is ready that this call has not tried, or if memory ran
 * out. */
const clusterctl_endpoint* clusterctl_call_next(clusterctl_call* call);
/* Ends the attempt: 0 if the endpoint has failed. An attempt without a report has failed when
 * _next() or _close() ends it. */
void clusterctl_call_report(clusterctl_call* call, int succeeded);
void clusterctl_call_close(clusterctl_call* call);

#ifdef __cplusplus
}
#endif
#endif
