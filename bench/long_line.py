"""A TCP relay on loopback that imitates a long line of 100 Mbit/s."""

import asyncio
import contextlib
import threading
from collections.abc import Iterator

BYTES_PER_SECOND = 12.5e6
CLIENT, SERVER = 0, 1


class Line:
    """It counts connections, bytes, and the longest chain of messages that each left after the last had arrived."""

    def __init__(self, round_trip: float) -> None:
        self.round_trip = round_trip  # in seconds
        self.connections = 0
        self.carried = 0  # bytes, in both directions
        self.chain = [0, 0]  # the longest that has reached each side

    @property
    def round_trips(self) -> int:
        return self.chain[CLIENT] // 2

    async def carry(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, receiver: int) -> None:
        def deliver(data: bytes, chain: int) -> None:
            self.chain[receiver] = max(self.chain[receiver], chain)
            writer.write(data)

        loop, sent, delay = asyncio.get_running_loop(), 0.0, self.round_trip / 2
        with contextlib.suppress(ConnectionError):
            while data := await reader.read(1 << 16):
                self.carried += len(data)
                sent = max(sent, loop.time()) + len(data) / BYTES_PER_SECOND
                loop.call_at(sent + delay, deliver, data, self.chain[1 - receiver] + 1)
        loop.call_at(sent + 2 * delay + 0.001, writer.close)

    @contextlib.contextmanager
    def to(self, address: str, port: int) -> Iterator[int]:
        """Yields the relay's port."""
        async def relay(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            self.connections += 1
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.sleep(self.round_trip)  # the TCP handshake
                far_reader, far_writer = await asyncio.open_connection(address, port)
                await asyncio.gather(self.carry(reader, far_writer, SERVER), self.carry(far_reader, writer, CLIENT))

        with asyncio.Runner() as runner:
            server, loop = runner.run(asyncio.start_server(relay, "127.0.0.1", 0)), runner.get_loop()
            thread = threading.Thread(target=loop.run_forever)
            thread.start()
            try:
                yield server.sockets[0].getsockname()[1]
            finally:
                loop.call_soon_threadsafe(loop.stop)
                thread.join()
                server.close()


def line_to(address: str, port: int, round_trip: float) -> contextlib.AbstractContextManager[int]:
    return Line(round_trip).to(address, port)
