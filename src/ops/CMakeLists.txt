clusterctl_layer(ops OPTIMIZE 1 DEPS base model protocol registry transport release http
                 UNITS "change commands" "engine serving_checks" "advice placement plan serving"
                       "checkout core doctor ports queries secrets" "acme effects guests ingress masters runs"
                       "artifacts backup data rendering teams" "etcd fleet state")
