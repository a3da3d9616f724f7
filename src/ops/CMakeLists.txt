clusterctl_layer(ops OPTIMIZE 1 DEPS base model protocol registry transport release http
                 UNITS "change commands masters" "core queries" "engine ingress" "acme data"
                       "artifacts etcd fleet state")
