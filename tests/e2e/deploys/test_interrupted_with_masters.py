"""The interruptions of test_interruptions.py, on a cluster with installed masters. They must keep leading."""

import unittest

from harness import variants, wait_for
from interruptions import EVERY, FIRST, OPERATIONS, Deploy, Interrupt, InterruptionCase, Kill


class InterruptedWithMasters(InterruptionCase):
    OPTIONS = {}

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.c.run("serve", "--install")

    def eventually(self, check, *arguments):
        """The leader recovers beside the test, so a state may take a moment."""
        errors = []

        def holds():
            try:
                check(*arguments)
            except (AssertionError, OSError) as error:
                errors.append(error)
                return False
            return True

        try:
            wait_for(holds, 90, check.__name__)
        except AssertionError as timeout:
            raise timeout from errors[-1]

    def check_answers(self, *arguments):
        self.eventually(super().check_answers, *arguments)

    def check_clean(self, operation):
        self.eventually(super().check_clean, operation)
        self.eventually(self.check_masters_lead)

    def check_masters_lead(self):
        self.assertEqual(self.c.json("status")["problems"], [])
        self.assertIn("the leader is ", self.c.run("status").stdout)

    def bundle(self):
        return self.c.json("registry", "show", "masters")["value"]["bundle"]

    def test_ctrl_c_during_a_deploy_leaves_the_bundle_of_the_masters(self):
        deploy = Deploy(self.c)
        self.c.run("sync")
        before = self.bundle()
        deploy.prepare()
        _, done = self.c.run_faulty(1, "interrupt", *deploy.command(), name="publish")
        self.assertEqual((done.returncode, self.bundle()), (130, before), done.stderr)
        deploy.repair()
        self.check_clean(deploy)

    def test_each_operation_is_interrupted_and_killed(self):
        for kind in variants(*OPERATIONS):
            operation = kind(self.c)
            count = len(self.reached(operation))
            for fault in (Interrupt, Kill):
                for number in range(FIRST, count + 1, EVERY) if EVERY else [count // 2]:
                    self.round(operation, fault(self.c), number)


if __name__ == "__main__":
    unittest.main()
