# Upgrades the packages of each host and reboots it, one host at a time. It copies no service's data.
#   clusterctl play playbooks/patch-and-reboot.yaml -y                        (all hosts)
#   clusterctl play playbooks/patch-and-reboot.yaml -y -e hosts='web[1-3]'
#
# It ends at the first failure, and that host stays drained. Repair it, and before you go on, run
#   clusterctl undrain HOST --back --keep-data
play: patch and reboot
vars:
  hosts: {default: all, help: "hosts, groups or node sets"}
  patch: >-
    sudo -n apt-get -q update &&
    sudo -n env DEBIAN_FRONTEND=noninteractive apt-get -qy --with-new-pkgs -o Dpkg::Options::=--force-confold upgrade
  reboot: sudo -n systemd-run --on-active=2 --timer-property=AccuracySec=1 systemctl reboot   # after the session has ended
  patience: 15m
steps:
  - each_host: "{{hosts}}"
    steps:
      - name: all hosts answer, so the registry keeps its quorum
        sync: {}
      - name: all instances and proxies are ready
        wait: {instances: all, state: ready, timeout: "{{patience}}"}
      - name: move what has no data, and stop the rest
        drain: {host: "{{host}}", stop: true, keep_data: true}
      - name: patch
        exec: {hosts: "{{host}}", command: "{{patch}}"}
      - name: reboot
        exec: {hosts: "{{host}}", command: "cat /proc/sys/kernel/random/boot_id >.clusterctl-boot-id && {{reboot}}"}
      - name: the host has booted
        wait: {command: "grep -qvf .clusterctl-boot-id /proc/sys/kernel/random/boot_id", on: "{{host}}", timeout: "{{patience}}"}
      - name: its shim has started
        wait: {instances: all, host: "{{host}}", state: ready, timeout: "{{patience}}"}
      - name: start its instances again
        undrain: {host: "{{host}}", back: true, keep_data: true}
      - name: clean up
        exec: {hosts: "{{host}}", command: [rm, .clusterctl-boot-id]}
