"""A test that has a cluster with a backup repository."""

from backups import BackupCluster
from harness import SharedCluster, wait_for


class WithRepository(SharedCluster):
    @classmethod
    def setUpClass(cls):
        cls.c = BackupCluster(cls.HOSTS, **cls.OPTIONS)
        cls.addClassCleanup(cls.c.close)

    def power_cycle(self, host):
        self.c.bed.kill(host)
        self.boot(host)

    def boot(self, host):
        self.c.bed.boot(host)
        self.c.await_host(host)

    def start_until(self, notes, command, *args):
        """Returns the clusterctl process, once the instance's `command` hangs."""
        notes.sabotage(command, "exec sleep 54321")
        process = self.enterContext(self.c.start(*args))
        self.addCleanup(process.kill)
        wait_for(lambda: self.c.processes(notes.host, "^sleep 54321"), what=command)
        notes.sabotage(command)
        return process
