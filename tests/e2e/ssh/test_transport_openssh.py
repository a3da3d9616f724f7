#!/usr/bin/env python3
"""The OpenSSH engine: its client, and the hosts for which `auto` chooses it."""

import hashlib
import os
import shutil
import signal
import socket
import subprocess
import unittest

from reserved_port import reserved_port
from transport_case import LOGIN, Case, descendants, fingerprint, is_running, keygen, wait_for


def run(*command, **options):
    return subprocess.run([str(word) for word in command], check=True, capture_output=True, text=True, **options)


class Auto(Case):
    ENGINE = "auto"

    def config(self, text):
        path = self.home / ".ssh/config"
        path.write_text(text)
        return path

    def needs_openssh(self, **options):
        self.assertFalse(self.drive("connect", engine="builtin", **options)["ok"])
        result = self.ok("exec", "echo hi", **options)
        self.assertEqual((result["out"], result["info"]["engine"]), ("hi\n", "openssh"))
        return result

    def certified_sshd(self, principal="127.0.0.1"):
        """An sshd with a host certificate. known_hosts trusts only the authority."""
        ca = keygen(self.dir / "ca")
        (self.dir / "other").mkdir()
        key = keygen(self.dir / "other/host_ed25519")
        run("ssh-keygen", "-s", ca, "-h", "-I", "host", "-n", principal, f"{key}.pub")
        self.known.write_text("@cert-authority * " + (self.dir / "ca.pub").read_text())
        return self.another_sshd(config=f"HostCertificate {key}-cert.pub")

    def test_ordinary_host_uses_the_builtin_engine(self):
        info = self.ok("connect")["info"]
        self.assertEqual((info["engine"], info["direct"]), ("builtin", True))

    def test_host_certificate(self):
        sshd = self.certified_sshd()
        trusted = self.known.read_text()
        self.assertEqual(self.needs_openssh(port=sshd.port)["info"]["fingerprint"], fingerprint(sshd.keys[0]))
        self.ok("connect", port=sshd.port, accept_new=1)
        self.assertEqual(self.known.read_text(), trusted)

    def test_host_certificate_takes_no_connection_without_a_login(self):
        sshd = self.certified_sshd()
        self.ok("exec", "echo hi", port=sshd.port)
        self.assertNotRegex(sshd.log.read_text(), r"(closed|reset|Disconnected).*\[preauth\]")

    def test_host_certificate_overrides_an_outdated_plain_key(self):
        sshd = self.certified_sshd()
        self.known.write_text(self.sshd.known_line(name=f"[127.0.0.1]:{sshd.port}") + self.known.read_text())
        self.needs_openssh(port=sshd.port)

    def test_host_certificate_for_another_name_is_refused(self):
        sshd = self.certified_sshd(principal="another-host")
        self.assertIn("not a listed principal", self.refused("connect", port=sshd.port)["message"])

    def test_revoked_key_is_refused_despite_its_certificate(self):
        sshd = self.certified_sshd()
        self.known.write_text(self.known.read_text() + "@revoked " + sshd.known_line(name="*"))
        for engine in ("auto", "openssh"):
            self.assertIn("revoked", self.refused("connect", port=sshd.port, accept_new=1, engine=engine)["message"])

    def test_binary_revocation_list(self):
        other = self.another_sshd()
        self.known.write_text(self.sshd.known_line() + other.known_line())
        run("ssh-keygen", "-k", "-f", self.dir / "krl", f"{other.keys[0]}.pub")
        self.config(f"RevokedHostKeys {self.dir}/krl\n")
        self.needs_openssh()
        self.assertIn("revoked", self.refused("connect", port=other.port)["message"])

    def test_post_quantum_only_server(self):
        sshd = self.another_sshd(config="KexAlgorithms sntrup761x25519-sha512@openssh.com")
        self.assertIn("not known", self.refused("connect", port=sshd.port)["message"])
        self.known.write_text(sshd.known_line())
        self.assertIn("sntrup761", self.needs_openssh(port=sshd.port)["info"]["kex"])
        without_ssh = self.refused("connect", port=sshd.port, env={"PATH": "/nonexistent"})
        self.assertIn("install openssh-client", without_ssh["message"])

    def test_known_hosts_command(self):
        self.config(f"KnownHostsCommand /bin/cat {self.known}\n")
        empty = self.dir / "empty"
        self.needs_openssh(known_hosts=empty)
        other = self.another_sshd()
        self.known.write_text(self.sshd.known_line(name=f"[127.0.0.1]:{other.port}"))
        changed = self.refused("connect", known_hosts=empty, port=other.port, accept_new=1)
        self.assertIn("HAS CHANGED", changed["message"])

    def test_proxy_use_fdpass(self):
        self.config("ProxyUseFdpass yes\nProxyCommand nc -F %h %p\n")
        self.assertFalse(self.needs_openssh()["info"]["direct"])

    def test_bind_address(self):
        self.config("BindAddress 127.0.0.2\n")
        self.assertEqual(self.ok("exec", "echo $SSH_CONNECTION")["out"].split()[0], "127.0.0.2")

    def test_bastion_with_a_live_control_master(self):
        gate = self.another_sshd("gate")
        self.known.write_text(self.sshd.known_line() + gate.known_line())
        config = self.config(f"Host gate\n  HostName 127.0.0.1\n  Port {gate.port}\n  ControlMaster auto\n"
                             f"  ControlPath {self.dir}/master\n")
        self.assertEqual(self.ok("connect", jump="gate")["info"]["engine"], "builtin")
        master = subprocess.Popen(["ssh", "-N", "-F", config, "-i", self.key, f"-oUserKnownHostsFile={self.known}",
                                   "gate"], env=self.env())
        self.addCleanup(lambda: (master.kill(), master.wait()))
        wait_for((self.dir / "master").exists, "the ControlMaster")
        gate.authorized.write_text("")  # like a one-time code, the login cannot be repeated
        self.needs_openssh(jump="gate")
        self.ok("connect", jump="gate", engine="openssh")
        self.known.write_text(gate.known_line())
        self.assertIn("not known", self.refused("connect", jump="gate")["message"])
        self.assertIsNone(master.poll())

    def test_engines_mix_along_a_route(self):
        gate = self.another_sshd("gate", config="KexAlgorithms sntrup761x25519-sha512@openssh.com")
        self.known.write_text(self.sshd.known_line() + gate.known_line())
        data = os.urandom(5 << 20)
        (self.dir / "in").write_bytes(data)
        result = self.ok("exec", "cat", input=self.dir / "in", digest=1, jump=f"127.0.0.1:{gate.port}")
        self.assertEqual((result["out"], result["info"]["engine"]), (hashlib.sha256(data).hexdigest(), "openssh"))

    def kerberos_realm(self):
        """Starts a KDC and gets a ticket for the login. Returns the environment of its clients."""
        port = reserved_port()
        env = {"KRB5_CONFIG": f"{self.dir}/krb5.conf", "KRB5_KDC_PROFILE": f"{self.dir}/krb5.conf",
               "KRB5CCNAME": f"{self.dir}/tickets", "KRB5_KTNAME": f"{self.dir}/keytab", "KRB5RCACHETYPE": "none",
               "PATH": os.environ["PATH"] + ":/usr/sbin"}
        (self.dir / "krb5.conf").write_text(
            "[libdefaults]\ndefault_realm = TEST\ndns_lookup_kdc = false\ndns_canonicalize_hostname = false\n"
            f"[realms]\nTEST = {{\nkdc = 127.0.0.1:{port}\ndatabase_name = {self.dir}/principals\n"
            f"key_stash_file = {self.dir}/stash\nkdc_listen = 127.0.0.1:{port}\n"
            f"kdc_tcp_listen = 127.0.0.1:{port}\n}}\n"
            f"[logging]\ndefault = FILE:{self.dir}/kdc.log\n")
        run("kdb5_util", "create", "-s", "-P", "secret", env=env)
        for principal in (LOGIN, "host/127.0.0.1"):
            run("kadmin.local", "addprinc", "-randkey", principal, env=env)
            run("kadmin.local", "ktadd", principal, env=env)
        kdc = subprocess.Popen(["krb5kdc", "-n"], env=env, stderr=subprocess.DEVNULL)
        self.addCleanup(lambda: (kdc.kill(), kdc.wait()))
        wait_for(lambda: subprocess.run(["kinit", "-k", LOGIN], env=env, capture_output=True).returncode == 0,
                 "the KDC")
        return env

    @unittest.skipUnless(shutil.which("krb5kdc", path="/usr/sbin"), "needs krb5-kdc, krb5-admin-server and krb5-user")
    def test_gssapi(self):
        env = self.kerberos_realm()
        sshd = self.another_sshd(config="GSSAPIAuthentication yes\nGSSAPIStrictAcceptorCheck no\n"
                                        "PubkeyAuthentication no", env=env)
        self.known.write_text(sshd.known_line())
        self.config("GSSAPIAuthentication yes\n")
        self.needs_openssh(port=sshd.port, env=env)
        self.assertIn("Accepted gssapi-with-mic", sshd.log.read_text())
        run("kdestroy", env=env)
        self.assertIn("the server accepts GSSAPI", self.refused("connect", port=sshd.port, env=env)["message"])


class Client(Case):
    ENGINE = "openssh"

    def test_interactive_settings_have_no_effect(self):
        (self.home / ".ssh/config").write_text(
            f"ControlMaster auto\nControlPath {self.dir}/master\nControlPersist 10m\nForkAfterAuthentication yes\n"
            f"RequestTTY force\nRemoteCommand false\nLogLevel QUIET\nLocalForward {self.dir}/forward {self.dir}/none\n"
            f"PermitLocalCommand yes\nLocalCommand touch {self.dir}/local\n")
        self.assertEqual(self.ok("exec", "echo hi")["out"], "hi\n")
        self.assertEqual([name for name in ("master", "forward", "local") if (self.dir / name).exists()], [])

    def test_file_names_with_spaces_and_quotes(self):
        directory = self.dir / 'a "b" \\ c'
        directory.mkdir()
        self.ok("connect", identity=shutil.copy(self.key, directory), known_hosts=shutil.copy(self.known, directory))

    def test_nothing_is_left_after_sigkill_during_the_login(self):
        scratch = self.dir / "t"
        scratch.mkdir()
        with socket.create_server(("127.0.0.1", 0)) as silent:
            command = self.command("connect", port=silent.getsockname()[1], connect_timeout=600000, timeout=600000)
            driver = subprocess.Popen(command, env=self.env(TMPDIR=scratch), start_new_session=True)
            silent.settimeout(60)
            with silent.accept()[0]:
                helpers = descendants(driver.pid)
                self.assertEqual((len(helpers), len(list(scratch.iterdir()))), (2, 1))
                os.killpg(driver.pid, signal.SIGKILL)
                driver.wait()
                wait_for(lambda: not any(map(is_running, helpers)), "the end of ssh")
        self.assertEqual(list(scratch.iterdir()), [])

    def test_ctrl_c_does_not_reach_ssh(self):
        with subprocess.Popen(self.command("hold", "cat"), stdout=subprocess.PIPE, text=True, env=self.env()) as driver:
            self.assertEqual(driver.stdout.readline(), "held\n")
            groups = {os.getpgid(pid) for pid in descendants(driver.pid)}
            driver.kill()
        self.assertEqual(len(groups), 2)
        self.assertNotIn(os.getpgid(0), groups)

    def test_unusable_temporary_directory(self):
        self.assertIn("set TMPDIR", self.refused("connect", env={"TMPDIR": "/nonexistent"})["message"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
