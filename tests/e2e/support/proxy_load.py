"""Requests to the examples' proxy, which listens on port 80."""

import concurrent.futures
import contextlib
import threading

from harness import TestbedError


def get_from_proxy(cluster, path="/", host=1):
    """Returns (status, parsed body)."""
    try:
        return cluster.get({"address": cluster.bed.addr(host), "ports": {"main": 80}}, path, Host="shop.example.com")
    except (TestbedError, ValueError) as error:  # a proxy's error pages are not JSON
        return None, repr(error)


@contextlib.contextmanager
def requests_to_proxy(cluster, host=1):
    """Sends requests throughout the block, and yields the growing list of responses. None may fail."""
    responses, finished = [get_from_proxy(cluster, host=host)], threading.Event()

    def send():
        while not finished.wait(0.03):
            responses.append(get_from_proxy(cluster, host=host))

    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        clients = [pool.submit(send) for _ in range(2)]
        try:
            yield responses
        finally:
            finished.set()
    for client in clients:
        client.result()
    if failed := [response for response in responses if response[0] != 200]:
        raise AssertionError(f"{len(failed)} of {len(responses)} requests failed: {failed[:5]}")
