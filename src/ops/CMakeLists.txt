clusterctl_layer(ops OPTIMIZE 1 DEPS base model protocol registry transport release http
                 UNITS "change commands masters" "core queries" "acme engine guests ingress" "artifacts etcd fleet state")
