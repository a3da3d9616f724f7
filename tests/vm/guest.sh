#!/bin/bash
# Run by systemd in the virtual machine of `run`, which reads the lines "ok - …" and "not ok - …".
export HOME=/root PATH=/usr/sbin:/usr/bin:/sbin:/bin TERM=dumb
cd /root || exit
unit=clusterctl-demo

check() {  # WHAT COMMAND...: within two minutes
  local what=$1 end=$((SECONDS + 120)) said
  shift
  until said=$("$@" 2>&1); do
    [ $SECONDS -lt $end ] || { echo "not ok - $what"; echo "$said"; return; }
    sleep 0.2
  done
  echo "ok - $what"
}
cluster() { ./clusterctl -i inventory "$@" >/tmp/said 2>&1 || { cat /tmp/said; return 1; }; }
pids() { pgrep -f "^sleep 10000[01]" | tr '\n' ' '; }
lives_on() {  # the shim answers, and the services are those that were there
  cluster status && grep -q "^2 of 2 instances ready" /tmp/said && [ "$(pids)" = "$before" ]
}
limited() { [ "$(cat /sys/fs/cgroup/clusterctl-demo-*/limited.0.*/memory.max)" = 67108864 ]; }
other_main_pid() { [ "$(systemctl show -P MainPID $unit)" != "$1" ] && systemctl -q is-active $unit; }
. ./postgresql.sh

if [ -d inventory ]; then  # the second boot
  postgresql_after_reboot
  check "bob's other service had got its stop.signal" test "$(wc -l </home/bob/stops)" = 2
  for service in plain limited; do
    check "$service had ended in its own way" ls /opt/clusterctl/tmp/*/var/$service.ended
  done
  check "the services are back" cluster status --strict
  echo "ok - the end"
  exec systemctl poweroff
fi

ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519 && cp .ssh/id_ed25519.pub .ssh/authorized_keys
mkdir -p inventory/services release/bin
cat >inventory/cluster.yaml <<'YAML'
cluster: demo
root: /opt/clusterctl
releases: ../releases
ssh: {connect_timeout: 100s}
hosts: {localhost: {}}
YAML
for service in plain limited; do
  printf 'service: %s\nplace: {hosts: [localhost]}\nrun: [bin/server, %s]\n' $service $service >inventory/services/$service.yaml
done
echo 'limits: {memory: 64M, cpu: 0.5}' >>inventory/services/limited.yaml
cat >release/bin/server <<'SERVER'
#!/bin/bash
trap ': >"/var/tmp/$1.ended"; exit' TERM
sleep 100000 & wait
SERVER
chmod +x release/bin/server

check "the login" cluster ping --accept-new
for service in plain limited; do
  cluster release add $service 1.0 release
  check "$service is deployed" cluster deploy $service 1.0
done
check "memory is limited" limited
check "doctor finds nothing" cluster doctor
before=$(pids)

main=$(systemctl show -P MainPID $unit)
kill -9 "$main" $(pgrep -P "$main" -f supervise)
check "systemd starts another shim after both processes were killed" other_main_pid "$main"
check "services lived on" lives_on
systemctl restart $unit
check "services live on over a restart of the unit" lives_on
main=$(systemctl show -P MainPID $unit)
kill -9 "$main"
check "systemd has a standby after the anchor alone was killed" other_main_pid "$main"
check "the services are those from before" lives_on
check "the limited service is replaced" cluster deploy limited 1.0 --force
check "memory is limited as before" limited

printf '%s\n' 'service: greedy' 'place: {hosts: [localhost]}' 'release: none' 'user: auto' 'run: [sleep, "300000"]' \
  >inventory/services/greedy.yaml
check "a service gets its own account" cluster deploy greedy
echo 1000 >"/proc/$(pgrep -u "$(grep -o '^cc-greedy-[^:]*' /etc/passwd)")/oom_score_adj" && echo f >/proc/sysrq-trigger
check "status names a kill for the host's memory" sh -c './clusterctl status greedy | grep "out of memory"'

printf '%s\n' 'service: pool' 'place: {hosts: [localhost]}' 'release: none' 'sandbox: strict' 'limits: {memory: 32M}' \
  "run: [sh, -c, 'tail /dev/zero & exec sleep 400000']" >inventory/services/pool.yaml
check "a service runs in a strict sandbox" cluster deploy pool
check "the kill of a worker for memory is a problem" timeout 120 sh -c \
  'until ./clusterctl -o json status pool | grep -q out-of-memory; do sleep 1; done'
check "that service is retired" cluster retire pool --yes

. ./containers.sh
. ./rootless.sh
postgresql_before_reboot
rm /opt/clusterctl/tmp/*/var/limited.ended  # of the process that was replaced
echo "ok - the host reboots"
systemctl reboot
