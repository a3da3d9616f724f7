#!/usr/bin/python3 -S
"""A server with one blocking worker. On SIGTERM it finishes the request in hand, and accepts no more.

The end of the path decides: /page takes 0.2 s, /hang blocks the worker for good, /drop gets no answer,
and /crash ends the process. Version "bad" answers 500 to all but /healthz.
"""

import os
import select
import signal
import socket
import time

server, stopping = socket.create_server(("", int(os.environ["PORT"])), backlog=1024), []
signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
print("listening", flush=True)
while not stopping:
    if not select.select([server], [], [], 0.2)[0]:
        continue
    with server.accept()[0] as client:
        try:
            request = client.recv(9999)
            if b"/crash " in request:
                os._exit(1)
            if b"/drop " in request:
                continue
            while b"/hang " in request and not stopping:
                time.sleep(0.2)
            if b"/page " in request:
                time.sleep(0.2)
            is_bad = os.environ.get("CLUSTERCTL_VERSION") == "bad" and b"/healthz " not in request
            client.sendall(b"HTTP/1.0 %d X\r\n\r\n%d" % (500 if is_bad else 200, os.getpid()))
        except OSError:
            pass
