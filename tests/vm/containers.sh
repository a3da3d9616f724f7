# shellcheck shell=bash
# The part of guest.sh that runs an image, with AppArmor enforcing. pasta needs an interface with a route.
ip link add eth0 type veth peer name eth1
ip address add 10.77.0.1/24 dev eth0
ip link set eth0 up
ip link set eth1 up
echo 192.0.2.7 far.example.com >>/etc/hosts
cat >inventory/services/boxed.yaml <<'YAML'
service: boxed
image: true
place: {hosts: [localhost]}
ports: {main: {inside: 80, port: 8080}}
network: pasta
limits: {memory: 64M}
health: {ready: {http: "main:/"}, start_timeout: 2m}
YAML

serves() { (exec 3<>/dev/tcp/127.0.0.1/8080 && printf 'GET / HTTP/1.0\r\n\r\n' >&3 && grep -q version <&3); }
# systemd-resolved answers for the host's /etc/hosts. The container's own resolver only relays that query.
resolves() { cluster run --inside boxed -- getent -s dns hosts far.example.com && grep 192.0.2.7 /tmp/said; }
nginx_pid() { pgrep -f '^nginx: master'; }
is_confined() { grep enforce "/proc/$(pgrep -f '^/usr/bin/pasta')/attr/current"; }
sees_limit() { [ "$(cat "/proc/$(nginx_pid)/root/sys/fs/cgroup/memory.max")" = 67108864 ]; }
is_adopted() { cluster status boxed && [ "$(nginx_pid)" = "$1" ] && serves && sees_limit; }
runs_out_of_memory() { ! cluster deploy boxed 1 && cluster events && grep 'out of memory' /tmp/said; }
left_nothing() {
  ! pgrep -f '^clusterctl-container|^/usr/bin/pasta' && ! grep overlay /proc/mounts &&
    ! find /sys/fs/cgroup /opt/clusterctl/containers -name 'boxed.*' -o -name 'command-*' -o -name upper | grep .
}

check "an image is deployed" cluster deploy boxed 1
check "it serves its port" serves
check "its tree has only attributes" test -d /opt/clusterctl/services/boxed/1/.attributes
check "AppArmor confines its pasta" is_confined
check "it sees its memory limit" sees_limit
check "a container reaches out" cluster run boxed -- bash -c 'read -rt 30 </dev/tcp/10.77.0.1/22'
check "systemd-resolved is the host's name server" grep -x 'nameserver 127.0.0.53' /etc/resolv.conf
check "a container with pasta resolves a name through it" resolves
sed -i 's/network: pasta/network: nat/' inventory/services/boxed.yaml
check "the image is deployed with NAT" cluster deploy boxed 1
check "a container with NAT resolves a name through it" resolves
check "it reaches the host" cluster run --inside boxed -- bash -c 'read -rt 30 </dev/tcp/10.77.0.1/22'
boxed=$(nginx_pid)
systemctl daemon-reload
systemctl restart clusterctl-demo
check "the container lives on over a restart of the unit" is_adopted "$boxed"
echo "run: [bash, -c, 'printf -v x %200000000s']" >>inventory/services/boxed.yaml
check "a container that exceeds its limit is reported" runs_out_of_memory
check "the container stops" cluster stop boxed --yes
check "nothing of it is left" left_nothing
