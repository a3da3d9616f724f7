"""Holds a blocking query open for each service, and prints the time of each answer about the first one.

Usage: agent_client.py PORT SERVICE... It runs in the agent's network namespace.
"""

import contextlib
import http.client
import sys
import threading
import time


def follow(port: int, service: str, prints: bool) -> None:
    index = "0"
    while True:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as connection:
            connection.request("GET", f"/v1/health/service/{service}?passing&index={index}")
            response = connection.getresponse()
            response.read()
            index = response.headers["X-Consul-Index"]
        if prints:
            print(time.monotonic(), flush=True)


if __name__ == "__main__":
    for other in sys.argv[3:]:
        threading.Thread(target=follow, args=(int(sys.argv[1]), other, False), daemon=True).start()
    follow(int(sys.argv[1]), sys.argv[2], True)
