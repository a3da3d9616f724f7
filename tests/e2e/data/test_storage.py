"""Each kind of storage meets each event, and ends with the right data, a refusal or a problem."""

import json
import os
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

import images
from data_cluster import tar_of
from harness import SharedCluster, wait_for

ROOT = "/opt/clusterctl"
KINDS = ("data", "below", "volume", "mount")  # "below" is a directory in the data directory


class Store:
    """A stateful service that keeps the file `rows` in one kind of storage."""

    def __init__(self, c, kind, name, **keys):
        self.c, self.kind, self.service = c, kind, f"{name}-{kind}"
        self.instance = f"{self.service}/0"
        self.has_image = kind in ("volume", "mount")
        data = f"{ROOT}/services/{self.service}/instances/0/data"
        self.path = {"data": data, "below": f"{data}/wal", "volume": f"{data}/db",
                     "mount": f"/opt/mounts/{self.service}"}[kind]
        self.inside = {"data": ".", "below": "wal"}.get(kind, "/db")
        self.keys = {"service": self.service, "stateful": True, "place": {"hosts": ["host1"]},
                     "upgrade": {"drain": "0s", "observe": "0s"}}
        if self.has_image:
            self.keys.update(image=True, network="host", user="redis")
        else:
            self.keys.update(release="none", run=["sleep", "100000"], user="nobody")
        if kind == "volume":
            self.keys["volumes"] = {"db": "/db"}
        if kind == "mount":
            self.keys["mounts"] = [{"host": self.path, "inside": "/db", "create": True}]
        self.edit(**keys)

    def edit(self, **keys):
        self.keys = {key: value for key, value in {**self.keys, **keys}.items() if value is not None}
        self.c.manifest(self.service, json.dumps(self.keys))

    def deploy(self, *options, check=0, image=None, version="1"):
        if self.has_image:
            source = (image or images.shell()).oci(tempfile.mkdtemp(dir=self.c.directory))
            options = (version, "--image", source, *options)
        done = self.c.run("deploy", self.service, *options, check=check)
        return done.stdout + done.stderr

    def mount(self, disk="disk"):
        source = f"/opt/disks/{self.service}-{disk}"
        self.c.bed.exec(1, f"mkdir -p {source} {self.path} && chmod 777 {source} && mount --bind {source} {self.path}")
        return source

    def shell(self, script, check=0):
        return self.c.run("run", self.service, "--", "sh", "-ec", script, check=check).stdout.strip()

    def fill(self):
        self.deploy()
        if self.kind == "below":
            self.shell("mkdir -p wal")
        self.shell(f"umask 77; echo orders >{self.inside}/rows")
        return self

    def rows(self):
        return self.shell(f"cat {self.inside}/rows")

    def state(self):
        return self.c.instances(self.service, check=None).get(self.instance, {}).get("state")

    def await_state(self, state):
        wait_for(lambda: self.state() == state, what=f"{self.instance} to be {state}")

    def record(self):
        return Path(self.c.live_path(1, f"shim/state/data-{self.service}@0.json"))

    def await_note(self):
        def is_noted():
            places = json.loads(self.record().read_text()).get("places", [])
            return any(one["path"] == self.path and one["has_files"] for one in places)
        wait_for(is_noted, what=f"the note of {self.path}")

    def export(self):
        return subprocess.run(self.c.command("data", "export", self.instance, "-y"), check=True,
                              env=self.c.environment(), capture_output=True, timeout=180)

    def load(self, *options, check=0, rows=b"restored\n"):
        name = {"below": "wal/rows", "volume": "rows" if options else "db/rows"}.get(self.kind, "rows")
        return self.load_archive(tar_of((name, rows)), *options, check=check)

    def load_archive(self, archive, *options, check=0):
        done = subprocess.run(self.c.command("data", "import", self.instance, "-y", *options), input=archive,
                              env=self.c.environment(), capture_output=True, timeout=180)
        assert done.returncode == check, done.stderr
        return (done.stdout + done.stderr).decode()


@images.needs_containers
class StorageCase(SharedCluster):
    HOSTS = 1
    OPTIONS = {"containers": True}

    def stores(self, name, kinds=KINDS, on_disk=False):
        self.c.run("bootstrap")
        stores = [Store(self.c, kind, name) for kind in kinds]
        for store in stores:
            if on_disk:
                store.mount()
            store.fill()
        return stores

    def reboot(self):
        self.c.bed.kill(1)
        self.c.bed.boot(1)
        self.c.await_host(1)

    def problems(self, kind):
        return {one["service"] or one["host"]: one for one in self.c.json("status", check=None)["problems"]
                if one["kind"] == kind}

    def assert_wait_for_their_disks(self, stores):
        for store in stores:
            store.await_note()
        self.reboot()
        for store in stores:
            with self.subTest(store.kind):
                store.await_state("backoff")
                self.assertIn(store.path, json.dumps(self.problems("data")[store.service]))
                self.assertIn("--without-data", store.deploy("--force", check=77))
                store.mount()
                store.await_state("ready")
                self.assertEqual(store.rows(), "orders")


class LateDiskTest(StorageCase):
    def test_a_stateful_instance_waits_unless_the_disk_was_always_empty(self):
        stores = self.stores("late", on_disk=True)
        unused = Store(self.c, "mount", "unused")
        unused.mount()
        unused.deploy()
        self.assert_wait_for_their_disks(stores)
        unused.await_state("ready")


class DiskEventsTest(StorageCase):
    def test_another_disk_must_have_files(self):
        stores = self.stores("other", on_disk=True)
        for store in stores:
            with self.subTest(store.kind):
                store.await_note()
                self.c.run("stop", store.service, "-y")
                self.c.bed.exec(1, "umount", store.path)
                bigger = store.mount("bigger")
                self.assertIn("is empty", self.c.run("start", store.service, check=77).stderr)
                self.assertIn("is empty", self.c.run("run", store.service, "--", "sh", "-c", ":", check=77).stderr)
                self.c.bed.exec(1, f"cp -a /opt/disks/{store.service}-disk/. {bigger}")
                self.c.run("start", store.service)
                self.assertEqual(store.rows(), "orders")

    def test_an_instance_of_version_0_4_0_gets_a_record_while_it_runs(self):
        stores = self.stores("old", on_disk=True)
        for store in stores:
            store.await_note()
            note = json.loads(store.record().read_text())
            store.record().write_text(json.dumps({key: note[key] for key in ("format", "inode", "born", "own_mount")}))
        self.c.bed.exec(1, "kill", "-KILL", str(self.c.processes(1, "^[^ ]*clusterctl-shim[^ ]* supervise ")[0]))
        self.assert_wait_for_their_disks(stores)

    def test_another_instance_starts_without_its_disk_and_is_a_problem(self):
        store = Store(self.c, "mount", "cache", stateful=False)
        store.mount()
        store.fill().await_note()
        self.reboot()
        store.await_state("ready")
        self.assertIn(store.path, json.dumps(self.problems("data")[store.service]))
        store.mount()
        self.c.run("restart", store.service, "-y")
        self.assertNotIn(store.service, self.problems("data"))

        self.reboot()
        store.await_state("ready")
        self.c.run("start", store.instance, "--without-data", "-y")
        self.assertNotIn(store.service, self.problems("data"))

    def test_a_mount_that_hangs_does_not_block_the_shim(self):
        if not os.path.exists("/dev/fuse"):
            self.skipTest("needs FUSE")
        [store] = self.stores("hung", ["mount"])
        store.await_note()
        # Nobody reads the device, so every access to the mount waits.
        script = (f"import ctypes, os, sys; os.mknod('/opt/fuse', 0o20600, {os.stat('/dev/fuse').st_rdev}); "
                  "fd = os.open('/opt/fuse', os.O_RDWR); options = f'fd={fd},rootmode=40000,user_id=0,group_id=0'; "
                  f"result = ctypes.CDLL(None).mount(b'hung', b'{store.path}', b'fuse', 0, options.encode()); "
                  "print(result, flush=True); "
                  "sys.stdin.read()")
        with subprocess.Popen(self.c.bed.exec_command(1, "/usr/bin/python3", "-c", script), text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
            self.assertEqual(server.stdout.readline(), "0\n")
            self.c.bed.exec(1, "kill", "-KILL", str(self.c.instances(store.service)[store.instance]["pid"]))
            store.await_state("starting")
            store.await_state("backoff")
            self.assertIn("does not answer", json.dumps(self.problems("data")[store.service]))
        self.c.bed.exec(1, "umount", "--lazy", store.path)
        store.await_state("ready")
        self.assertEqual(store.rows(), "orders")

    def test_a_full_disk_of_a_mount_is_a_problem_and_doctor_says_what_fills_it(self):
        store = Store(self.c, "mount", "full")
        self.c.bed.exec(1, f"mkdir -p {store.path} && mount -t tmpfs -o size=10m,nr_inodes=100,mode=777 x {store.path}")
        store.deploy()
        self.assertEqual(self.problems("disk"), {})
        for fill, text, use in (("fallocate -l 9500K videos", "% full", r"9\.\d MiB"),
                                ("touch $(seq 95)", "of its inodes", "96 files")):
            self.c.bed.exec(1, f"cd {store.path} && {fill}")
            self.assertRegex(json.dumps(self.problems("disk")["host1"]), f"{store.path} .*{text}")
            self.assertRegex(self.c.run("doctor", check=None).stdout, f"{store.instance} {use}")
            self.c.bed.exec(1, f"rm {store.path}/*")
        self.assertEqual(self.problems("disk"), {})


class RenameTest(StorageCase):
    def test_an_empty_volume_does_not_take_the_place_of_a_filled_one(self):
        volume, mount = self.stores("renamed", ["volume", "mount"])
        for store, keys in ((volume, {"volumes": {"main": "/db"}}),
                            (mount, {"volumes": {"db": "/db"}, "mounts": None})):
            with self.subTest(store.kind):
                store.await_note()
                store.edit(**keys)
                self.assertIn("--without-data", store.deploy("--dry-run", check=77))
                advice = re.search("`(mv .*)`", store.deploy(check=77))[1]
                self.c.run("stop", store.service, "-y")
                self.c.bed.exec(1, advice)
                store.deploy()
                self.c.run("start", store.service)
                self.assertEqual(store.rows(), "orders")

        volume.edit(volumes={"third": "/db"})
        self.assertIn("data/main", volume.deploy("--without-data"))
        self.assertEqual(volume.shell("ls /db; echo new >/db/rows"), "")
        volume.edit(volumes=None)
        self.assertRegex(volume.deploy(), "no volume has these files.*data/third")
        volume.edit(volumes={"main": "/db"})
        volume.deploy()
        self.assertEqual(volume.rows(), "orders")

    def test_a_service_that_becomes_an_image_is_told_which_files_to_move(self):
        for name, volume in ("whole", "/db"), ("part", "/db/wal"):
            [store] = self.stores(name, ["below"])
            store.has_image, store.inside = True, "/db/wal"
            store.edit(image=True, release=None, run=None, network="host", user="redis", volumes={"db": volume})
            advice = re.search("`(mv .*)`", store.deploy(check=77))[1]
            self.c.run("stop", store.service, "-y")
            self.c.bed.exec(1, advice)
            store.deploy()
            self.c.run("start", store.service)
            self.assertEqual(store.rows(), "orders")

    def test_a_change_from_or_to_a_mount_names_the_files_that_it_leaves(self):
        data, mount = self.stores("left", ["data", "mount"])
        mount.await_note()
        mount.edit(mounts=None)
        data.has_image = True
        data.edit(image=True, release=None, run=None, network="host", user="redis",
                  mounts=[{"host": "/opt/mounts/new", "inside": "/db", "create": True}])
        for store in data, mount:
            self.assertRegex(store.deploy(), f"no volume has these files.*{store.path}")

    def test_an_unrelated_store_may_follow_a_removed_one(self):
        [old] = self.stores("former", ["data"])
        Path(self.c.inventory, "services", f"{old.service}.yaml").unlink()
        new = Store(self.c, "data", "unrelated", run=["sleep", "200000"])
        self.assertIn(f"starts without the data of {old.service}", new.deploy())
        self.c.run("retire", old.service, "-y")

    def test_a_renamed_service_needs_its_data(self):
        [old] = self.stores("before", ["data"])
        Path(self.c.inventory, "services", f"{old.service}.yaml").unlink()
        new = Store(self.c, "data", "after")
        self.assertIn(f"start without the data of {old.service}", new.deploy("--dry-run", check=77))
        self.assertIn("its data stays on host1", self.c.run("plan", old.service, check=None).stderr)
        new.load_archive(old.export().stdout)
        self.assertNotIn("starts without", new.deploy())
        self.assertEqual(new.rows(), "orders")
        self.c.run("retire", old.service, "-y")

    def test_the_first_worker_does_not_empty_the_data(self):
        for stateful in True, None:
            with self.subTest(stateful=stateful):
                store = Store(self.c, "below", "kept" if stateful else "shared", stateful=stateful, shared=["wal"],
                              release=None)
                self.c.release(store.service, "1")
                store.deploy("1")
                self.c.bed.exec(1, f"echo orders >{store.path}/rows")
                store.edit(processes={"web": {}, "worker": {"run": ["sleep", "200000"]}})
                self.assertIn(f"clusterctl stop {store.instance} ", store.deploy("1", check=77))
                store.edit(stateful=True)
                self.c.run("stop", store.instance, "-y")
                archive, store.instance = store.export().stdout, f"{store.service}-web/0"
                store.load_archive(archive)
                self.c.release(store.service, "2")
                store.deploy("2")
                self.c.run("apply", store.service, "-y")
                self.assertEqual(store.rows(), "orders")
                self.assertIn(f"deploy {store.service}-web 1", self.c.run("rollback", store.service, check=1).stderr)

    def test_a_failed_first_start_names_what_it_leaves(self):
        store = Store(self.c, "volume", "failed", run=["sh", "-c", "echo half >/db/rows; exit 1"],
                      health={"ready": {"exec": ["ls", "/none"]}})
        self.assertRegex(store.deploy(check=3), f"failed first start leaves files on host1 in {store.path}")


class OwnersTest(StorageCase):
    def test_files_follow_their_user(self):
        for store in self.stores("user"):
            with self.subTest(store.kind):
                for user in "auto", "4242" if store.has_image else "daemon":
                    store.edit(user=user)
                    store.deploy()
                    self.assertEqual(store.shell(f"cd {store.inside}; : >new; : >>rows; cat rows"), "orders")

    def test_a_rollback_from_root_takes_the_files_that_root_has_written(self):
        for store in self.stores("root", ["data", "volume"]):
            with self.subTest(store.kind):
                store.edit(user=None)
                store.deploy()
                store.shell(f"umask 077; echo later >{store.inside}/log")
                self.c.run("rollback", store.service, "-y")
                self.assertEqual(store.shell(f"cd {store.inside}; cat rows log"), "orders\nlater")

    def test_a_new_image_that_drops_root_takes_the_files(self):
        store = Store(self.c, "volume", "dropped", user=None).fill()
        store.deploy(version="2", image=images.shell(User="redis"))
        self.assertEqual(store.rows(), "orders")

    def test_a_failed_image_with_another_user_returns_the_files_to_the_old_one(self):
        store = Store(self.c, "volume", "overlap", user=None, stateful=False, health={"ready": {"exec": ["ls", "/ok"]}},
                      upgrade={"order": "start-first", "drain": "0s", "observe": "0s"})
        store.deploy(image=images.shell(images.file("ok"), User="redis"))
        store.shell("umask 077; echo orders >/db/rows")
        store.deploy(version="2", image=images.shell(User="nginx", Cmd=["sh", "-c", "exit 1"]), check=3)
        [instance] = self.c.instances(store.service).values()
        self.assertEqual((store.rows(), instance["version"], instance["state"]), ("orders", "1", "ready"))

    def test_a_copy_that_was_set_aside_on_the_disk_follows_too(self):
        [store] = self.stores("aside", ["data"], on_disk=True)
        store.load()
        store.edit(user="daemon")
        store.deploy()
        self.assertEqual(store.shell("cat .clusterctl-data.old-*/rows"), "orders")

    def test_a_link_in_the_place_of_a_volume_is_not_followed(self):
        store = Store(self.c, "volume", "linked", volumes={"db": "/db", "other": "/other"})
        self.c.bed.exec(1, "mkdir /opt/foreign && chown 77 /opt/foreign")
        store.load_archive(images.layer(images.file("db/rows"), images.link("other", "/opt/foreign")))
        self.assertIn("is not a directory", store.deploy(check=3))
        self.assertEqual(self.c.bed.exec(1, "stat", "-c", "%u", "/opt/foreign").stdout, "77\n")

    def test_the_processes_of_an_application_share_their_automatic_user(self):
        shop = Store(self.c, "mount", "shop", user="auto", stateful=False, processes={"web": {}, "worker": {}})
        shop.deploy()
        for process in "web", "worker":
            self.c.run("run", "--inside", f"{shop.service}-{process}", "--", "sh", "-c", f"echo {process} >>/db/rows")
        self.assertEqual(shop.rows(), "web\nworker")
        self.c.run("plan", shop.service)

    def test_a_mount_that_is_not_this_services_alone_keeps_its_owner(self):
        [first] = self.stores("first", ["mount"])
        Store(self.c, "mount", "second", mounts=first.keys["mounts"]).deploy()
        given = Store(self.c, "mount", "given")
        self.c.bed.exec(1, f"mkdir -p {given.path} && touch {given.path}/old && chown -R 999 {given.path}")
        given.fill()
        for store in first, given:
            store.edit(user="auto")
            store.deploy()
            self.assertEqual(self.c.bed.exec(1, "stat", "-c", "%u", store.path, f"{store.path}/rows").stdout,
                             "999\n999\n")


class ImportTest(StorageCase):
    def test_an_import_comes_before_the_first_start(self):
        for store in (Store(self.c, kind, "early") for kind in ("data", "volume")):
            with self.subTest(store.kind):
                store.load(*(("--volume", "db") if store.has_image else ()))
                store.deploy()
                self.assertEqual(store.shell(f"cd {store.inside}; : >>rows; cat rows"), "restored")

    def test_files_of_another_machine_pass_to_the_user_before_the_first_hook(self):
        for kind, path in ("data", "{{data_dir}}/rows"), ("volume", "/db/rows"):
            with self.subTest(kind):
                store = Store(self.c, kind, "foreign", hooks={"pre_deploy": ["sh", "-c", f"echo migrated >>{path}"]})
                archive = images.layer(images.file("db/rows" if store.has_image else "rows", "old\n", 0o600, 1234))
                store.load_archive(archive)
                store.deploy()
                self.assertEqual(store.rows(), "old\nmigrated")
                store.load_archive(archive)
                self.assertEqual(store.rows(), "old")

    def test_an_archive_whose_files_would_miss_the_volume_is_refused(self):
        volume, mount = self.stores("layout", ["volume", "mount"])
        self.assertIn("pass --volume", volume.load_archive(tar_of(("rows", b"flat")), check=65))
        self.assertIn("omit --volume", volume.load_archive(volume.export().stdout, "--volume", "db", check=65))
        self.assertEqual(volume.rows(), "orders")
        self.assertIn(f"omits its mount {mount.path}", mount.export().stderr.decode())
        self.assertIn("has no `volumes`", mount.load(check=64))

    def test_one_volume_is_replaced(self):
        store = Store(self.c, "volume", "single", volumes={"db": "/db", "other": "/other"}).fill()
        store.shell("echo kept >/other/file")
        self.assertIn("has no volume", store.load("--volume", "none", check=64))
        aside = re.search(r"previous data is in (\S+)", store.load("--volume", "db"))[1]
        self.assertEqual(store.shell("cat /db/rows /other/file"), "restored\nkept")
        self.assertEqual(self.c.bed.exec(1, "cat", f"{aside}/rows").stdout, "orders\n")

    def test_an_import_writes_onto_the_mounted_disk(self):
        data, below, volume = self.stores("mounted", ["data", "below", "volume"], on_disk=True)
        for store in below, volume:
            self.assertIn("is a mount point", store.load(check=77))
            self.assertEqual(store.rows(), "orders")
        for store, options in (data, ()), (volume, ("--volume", "db")):
            with self.subTest(store.kind):
                store.load_archive(tar_of(("rows", b"x" * 9000))[:2000], *options, check=65)
                self.assertEqual(store.rows(), "orders")
                store.load(*options)
                self.assertEqual(store.shell(f": >>{store.inside}/rows; cat {store.inside}/rows"), "restored")
                self.assertEqual(self.c.bed.exec(1, "cat", f"/opt/disks/{store.service}-disk/rows").stdout,
                                 "restored\n")
                copies = self.c.json("data", "list", store.service)["copies"]
                self.assertEqual([(one["set_aside"], one["bytes"]) for one in copies], [(False, 9), (True, 7)])


class FillingTest(StorageCase):
    def test_a_shared_directory_is_filled_while_it_is_empty(self):
        shared = {"host": "/opt/static", "inside": "/db", "create": True}
        proxy = Store(self.c, "mount", "proxy", user=None, mounts=[{**shared, "read_only": True}])
        proxy.deploy()
        web = Store(self.c, "mount", "web", mounts=[shared])
        web.deploy(image=images.shell(images.file("db/rows", "style")))
        web.shell(": >/db/upload")
        self.assertEqual(self.c.run("run", "--inside", proxy.service, "--", "ls", "-A", "/db").stdout, "rows\nupload\n")


class WarningsTest(SharedCluster):
    HOSTS = 1
    IDLE = {"release": "none", "stateful": True, "user": "nobody", "place": {"group": "all", "count": 1},
            "upgrade": {"drain": "0s", "observe": "0s"}, "run": ["sleep", "100000"]}

    def test_a_rollout_that_leaves_no_majority(self):
        place = {"group": "all", "per_host": 3}
        self.c.manifest("peers", json.dumps({**self.IDLE, "service": "peers", "place": place}))
        self.c.run("deploy", "peers")
        self.assertNotIn("majority", self.c.run("deploy", "peers", "--force", "--dry-run").stderr)
        self.c.run("stop", "peers/2", "-y")
        for command in ("deploy", "peers", "--force"), ("restart", "peers/0", "-y"):
            self.assertIn("only 1 of 3 instances will serve", self.c.run(*command).stderr)

    def test_processes_that_inherit_storage(self):
        keys = {**self.IDLE, "service": "shop", "processes": {"web": {}, "backup": {}}}
        for own, count in ({}, 1), ({"stateful": True}, 0):
            keys["processes"]["backup"] = own
            self.c.manifest("shop", json.dumps(keys))
            warnings = self.c.run("deploy", "shop", "--dry-run").stderr
            self.assertEqual(warnings.count("does not see the files of shop-web"), count, warnings)


class HostEventsTest(StorageCase):
    HOSTS = 2

    def test_a_move_renames_the_copy_that_it_leaves(self):
        stores = self.stores("moved", ["data", "below", "volume"])
        for store in stores:
            with self.subTest(store.kind):
                store.edit(place={"hosts": ["host2"]})
                store.deploy()
                self.assertEqual(store.rows(), "orders")
                self.assertNotEqual(self.c.bed.exec(1, "test", "-e", store.path, check=False).returncode, 0)
                copies = {one["host"]: one for one in self.c.json("data", "list", store.service)["copies"]}
                self.assertEqual((copies["host1"]["owner"], copies["host1"]["bytes"]), (False, 7))
        self.c.bed.kill(2)
        self.addCleanup(self.c.await_host, 2)
        self.addCleanup(self.c.bed.boot, 2)
        for store in stores:
            store.edit(place={"hosts": ["host1"]})
            store.deploy("--without-data", "--skip-unreachable", check=None)
            self.assertEqual(store.rows(), "orders")

    def test_a_move_does_not_start_on_an_empty_mount(self):
        kept, given_up = (Store(self.c, "mount", name).fill() for name in ("kept", "lost"))
        for store in kept, given_up:
            store.edit(place={"hosts": ["host2"]})
            self.assertIn(f"{store.path} is empty on host2", store.deploy("--dry-run", check=77))
            store.deploy(check=77)
        self.assertIn("does not copy `mounts`", given_up.deploy("--without-data"))
        self.assertEqual(given_up.shell("ls /db"), "")

        self.c.run("stop", kept.instance, "-y")
        subprocess.run(["cp", "-a", *(self.c.bed.live_root(host) / kept.path[1:] for host in (1, 2))], check=True)
        kept.deploy()
        self.c.run("start", kept.instance)
        self.assertEqual((kept.rows(), self.c.instances(kept.service)[kept.instance]["host"]), ("orders", "host2"))

    def test_a_reinstalled_host_needs_an_import_or_consent(self):
        stores = [Store(self.c, kind, "wiped", place={"hosts": ["host2"]}).fill() for kind in KINDS]
        self.c.bed.kill(2)
        subprocess.run(["rm", "-rf", self.c.root_path(2)], check=True)
        self.c.bed.boot(2)
        self.c.run("bootstrap", "host2")
        for store in stores:
            with self.subTest(store.kind):
                self.assertIn("is absent", self.c.run("run", store.service, "--", "touch", "stray", check=77).stderr)
                self.assertIn("data import", store.deploy(check=77))
                store.deploy("--without-data") if store.kind == "mount" else store.load()
                self.assertEqual(store.rows(), "orders" if store.kind == "mount" else "restored")


class DrainTest(StorageCase):
    HOSTS = 2

    def test_a_stateless_service_does_not_leave_the_files_of_its_only_host(self):
        store = Store(self.c, "mount", "tied", stateful=None, place={"hosts": ["host2"]}).fill()
        store.edit(place={"hosts": ["host1"]})
        self.assertIn("its files would stay on host2", store.deploy(check=77))
        store.deploy("--without-data")
        self.assertEqual(store.shell("ls /db"), "")
        self.c.run("retire", store.service, "-y")

    def test_a_refused_drain_says_how_to_take_the_mount_along(self):
        store = Store(self.c, "mount", "drained", place={"group": "all", "count": 1})
        store.edit(mounts=[{"host": store.path, "inside": "/db"}])
        for host in 1, 2:
            self.c.bed.exec(host, f"mkdir -p -m 777 {store.path}")
        store.fill()
        done = self.c.run("drain", "host1", "-y", check=77)
        self.assertIn("`place` that has host2 instead of host1", done.stdout + done.stderr)
        self.c.run("stop", store.instance, "-y")
        subprocess.run(["cp", "-aT", *(self.c.bed.live_root(host) / store.path[1:] for host in (1, 2))], check=True)
        store.edit(place={"hosts": ["host2"]})
        store.deploy()
        self.c.run("start", store.instance)
        self.assertEqual((store.rows(), self.c.instances(store.service)[store.instance]["host"]), ("orders", "host2"))


class PowerCutTest(StorageCase):
    OPTIONS = {"containers": True, "real_disks": True}
    FILES = 6_000

    def cut_power_when(self, condition, process):
        with process:
            while not condition():
                self.assertIsNone(process.poll(), "the command has ended before that step")
            self.c.bed.kill(1)
            process.kill()
        self.c.bed.boot(1)
        self.c.await_host(1)

    def test_a_change_of_owner_is_completed_or_reverted(self):
        for store in self.stores("cut", ["data", "volume"]):
            self.c.bed.exec(1, f"cd {store.path} && seq {self.FILES} | xargs touch && chown -R --reference=. . && sync")
            store.edit(user="auto")
            for step in "1", "5000":  # they pass in the order of their names
                with self.subTest(store.kind, step=step):
                    path = self.c.bed.live_root(1) / store.path[1:] / step
                    before = path.stat().st_uid
                    deploy = self.c.start("deploy", store.service, *(["1"] if store.has_image else []))
                    self.cut_power_when(lambda path=path, before=before: path.stat().st_uid != before, deploy)
                    self.c.run("lock", "break", store.service, "-y", check=None)
                    self.c.run("start", store.service, "-y")
                    owners = self.c.bed.exec(1, f"find {store.path} -printf '%U\\n' | sort -u").stdout
                    self.assertEqual(owners, f"{before}\n")

    def test_an_import_onto_a_disk_is_whole_or_absent(self):
        [store] = self.stores("swap", ["data"], on_disk=True)
        archive = Path(self.c.directory, "swap.tar")
        self.c.bed.exec(1, f"cd {store.path} && for name in $(seq {self.FILES}); do echo 0 >$name; done && sync")
        disk = f"opt/disks/{store.service}-disk"
        steps = {"unpacking": lambda: any((self.c.bed.live_root(1) / disk).glob(".clusterctl-data.incoming-*/data/1")),
                 "committed": lambda: (self.c.bed.live_root(1) / store.path[1:]).with_name("importing").exists(),
                 "moving out": lambda: not (self.c.bed.live_root(1) / disk / "1").exists(),
                 "moving in": lambda: any((self.c.bed.live_root(1) / disk).glob(".clusterctl-data.incoming-*/new"))}
        for number, (step, condition) in enumerate(steps.items(), 1):
            with self.subTest(step):
                archive.write_bytes(tar_of(*((str(name), b"%d\n" % number) for name in range(1, self.FILES + 1))))
                with archive.open() as given:
                    load = subprocess.Popen(self.c.command("data", "import", store.instance, "-y"), stdin=given,
                                            env=self.c.environment(), stdout=subprocess.DEVNULL,
                                            stderr=subprocess.DEVNULL)
                self.cut_power_when(condition, load)
                store.mount()
                self.c.run("lock", "break", store.service, "-y", check=None)
                self.c.run("start", store.service, "-y")
                contents = self.c.bed.exec(1, f"cd {store.path} && cat [0-9]* | sort | uniq -c").stdout.split()
                self.assertEqual((len(contents), contents[0]), (2, str(self.FILES)), contents)


if __name__ == "__main__":
    unittest.main()
