"""Serves the requests of computers, as protocol.py describes."""

from collections.abc import Callable
from typing import Any

from firmware.device import protocol
from firmware.device.protocol import Reply, Request, Result, Signer, Status
from firmware.device.replica import Replica
from firmware.device.settings import Settings
from raftpi.raft.events import Propose, Read
from raftpi.raft.ready import Role

# How many entries may be uncommitted, and how many reads unanswered. More requests are dropped.
MAX_PENDING = 8


class Service:
    """The requests that wait for the log. `refused_count` counts forged and damaged ones."""

    def __init__(
        self,
        settings: Settings,
        nonce: bytes,
        send: Callable[[bytes, Any], None],
        status: Callable[[], Status],
    ) -> None:
        self.refused_count = 0
        self._id = settings.id
        self._signer = Signer(settings.client_key)
        self._nonce = nonce
        self._send = send
        self._status = status
        # By command, not by index: another leader may put another command at that index.
        self._writes: dict[bytes, tuple[bytes, Any]] = {}
        self._reads: dict[int, tuple[Request, Any]] = {}
        self._read_id = 0

    def receive(self, datagram: bytes, address: Any, replica: Replica | None) -> None:
        """Answer a request, or pass it to the replica, which is None during the founding."""
        request = protocol.decode_request(self._signer, datagram)
        if request is None:
            self.refused_count += 1
            return
        result = None
        if request.nonce != self._nonce:
            result = Result(code=protocol.WRONG_NONCE)
        elif request.command.operation == protocol.STATUS:
            result = Result(code=protocol.OK, data=protocol.encode_status(self._status()))
        elif replica is None or replica.raft.role is not Role.LEADER:
            result = Result(code=protocol.NOT_LEADER)
        elif request.command.operation >= protocol.PUT:
            result = replica.store.look(request.command)
            if result is None:
                self._propose(request, address, replica)
        elif len(self._reads) < MAX_PENDING:
            self._read_id += 1
            self._reads[self._read_id] = (request, address)
            replica.step(Read(self._read_id))
        if result is not None:
            self._reply(request.tag, address, result, replica)

    def answer(self, replica: Replica) -> None:
        """Answer what `Replica.tick` has decided."""
        for command, result in replica.applied:
            if command in self._writes:
                tag, address = self._writes.pop(command)
                self._reply(tag, address, result, replica)
        for read_id, is_confirmed in replica.reads:
            request, address = self._reads.pop(read_id)
            result = Result(code=protocol.NOT_LEADER)
            if is_confirmed:
                result = replica.store.read(replica.applied_index, request.command)
            self._reply(request.tag, address, result, replica)
        if replica.raft.role is not Role.LEADER:
            self._writes.clear()  # their outcome is open: the computers ask the next leader

    def _propose(self, request: Request, address: Any, replica: Replica) -> None:
        command = protocol.encode_command(request.command)
        log = replica.raft.state.log
        unapplied = log.between(replica.applied_index + 1, log.last_index)
        if command not in [entry.command for entry in unapplied]:
            if len(unapplied) >= MAX_PENDING:
                return
            replica.step(Propose((command,)))
        self._writes[command] = (request.tag, address)

    def _reply(self, tag: bytes, address: Any, result: Result, replica: Replica | None) -> None:
        leader = replica.raft.leader_id if replica is not None else 0
        reply = Reply(tag=tag, nonce=self._nonce, member=self._id, leader=leader, result=result)
        self._send(protocol.encode_reply(self._signer, reply), address)
