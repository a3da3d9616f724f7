# shellcheck shell=bash
# The part of guest.sh with logins that are not root. logind kills bob's processes at logout, and refuses to let alice linger.
mkdir -p /etc/systemd/logind.conf.d
printf '%s\n' '[Login]' RemoveIPC=yes KillUserProcesses=yes KillOnlyUsers=bob UserStopDelaySec=0 \
  >/etc/systemd/logind.conf.d/test.conf
echo 'polkit.addRule(function(action, subject) { if (subject.user == "alice") return polkit.Result.NO; });' \
  >/etc/polkit-1/rules.d/10-test.rules
systemctl restart systemd-logind

mkdir -p keeper/bin
cat >keeper/bin/server <<'SERVER'
#!/bin/bash
trap 'date >>~/stops; exit' USR1
touch "/dev/shm/$USER"
sleep 200000 & wait
SERVER
chmod +x keeper/bin/server
for login in alice bob; do
  useradd -m -p '*' $login
  install -D -m 644 .ssh/authorized_keys /home/$login/.ssh/authorized_keys
  mkdir -p $login/services
  printf '%s\n' "cluster: $login" 'root: ~/.clusterctl' 'releases: ../releases' 'hosts: {localhost: {}}' \
    "ssh: {user: $login, become: none, connect_timeout: 100s}" >$login/cluster.yaml
  printf '%s\n' 'service: keeper' 'place: {hosts: [localhost]}' 'run: [bin/server]' 'stop: {signal: USR1}' \
    >$login/services/keeper.yaml
done

says() { ./clusterctl -i "${@:2}" 2>&1 | tee /dev/stderr | grep -c -- "$1"; }
is_safe() { ./clusterctl -i "$1" doctor && ! says stop.signal "$1" doctor && ! crontab -u "$1" -l | grep clusterctl; }
keeper_of() { pgrep -u "$1" -f '^sleep 200000'; }
is_kept() { [ "$(keeper_of "$1")" = "${2:?}" ] && [ -e "/dev/shm/$1" ]; }
is_logged_out() { ! loginctl list-sessions | grep -w bob; }
is_wiped() { ! keeper_of bob && [ ! -e /dev/shm/bob ]; }

check "bob starts a process by hand" ssh bob@localhost 'touch /dev/shm/bob && setsid -f sleep 200000 >/dev/null 2>&1'
check "his logout ends it and removes its memory" is_wiped
check "bob deploys" ./clusterctl -i bob deploy keeper 1 --from keeper
check "he has a user unit" is_safe bob
kept=$(keeper_of bob)
check "bob is logged out" is_logged_out
check "his service and its memory survive" is_kept bob "$kept"
systemctl --user -M bob@ restart clusterctl-bob || echo "not ok - his unit restarts"
check "they survive a restart of his unit" is_kept bob "$kept"
systemctl stop "user@$(id -u bob)"
check "his service stops with his manager" test -s /home/bob/stops
systemctl start "user@$(id -u bob)"
check "it starts with his manager, as at boot" keeper_of bob

check "deploy names the command that alice needs" says 'loginctl enable-linger alice' alice deploy keeper 1
check "so does doctor" says 'loginctl enable-linger alice' alice doctor
check "alice has cron" grep clusterctl /var/spool/cron/crontabs/alice
kept=$(keeper_of alice)
loginctl enable-linger alice
check "alice bootstraps again" ./clusterctl -i alice bootstrap localhost --force
check "she has a user unit" is_safe alice
check "it stands by" systemctl --user -M alice@ is-active clusterctl-alice
check "her service was not restarted" is_kept alice "$kept"
check "alice removes the shim" ./clusterctl -i alice unbootstrap localhost --yes
check "her unit is gone" test -z "$(find /home/alice/.config -name 'clusterctl-*')"
