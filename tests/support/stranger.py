"""A stranger who prints all that he receives from a daemon, as hexadecimal lines. He runs in a namespace.

Usage: stranger.py OWN_ADDRESS DAEMONS_ADDRESS [AUTHOR:DEVICE ...], with the keys that he also claims.
"""

import asyncio
import os
import socket
import ssl
import sys
from contextlib import suppress
from dataclasses import replace
from hashlib import sha256

import aiohttp

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.codec import Stage, decode_message, encode_message
from pkn_protocol.channel.errors import ChannelError
from pkn_protocol.channel.handshake import ClientHandshake, Local, PeerAuthenticated
from pkn_protocol.invitations.devices import Consent
from pkn_protocol.records.ids import AuthorId, DeviceId
from pkn_protocol.records.signing import Ed25519Key
from pknd.network.channel.tls import certificate_key, client_context

_QUESTION = bytes.fromhex("123400000001000000000000") + b"\x04_pkn\x04_tcp\x05local\x00\x00\x0c\x00\x01"
_SILENCE_SECONDS = 1.0


def record(what: str, data: bytes) -> None:
    print(what, data.hex())


def ask_by_mdns(own_address: str) -> None:
    with socket.socket(type=socket.SOCK_DGRAM) as asker, suppress(TimeoutError):
        asker.settimeout(_SILENCE_SECONDS)
        asker.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, socket.inet_aton(own_address))
        asker.sendto(_QUESTION, ("224.0.0.251", 5353))
        while True:
            record("mdns", asker.recv(9000))


def read_certificate(host: str, port: int) -> bytes:
    with suppress(OSError):
        return ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate((host, port), timeout=5))
    return b""


async def shake_hands(host: str, certificate: bytes, version: int, claim: str) -> None:
    author, device = (Ed25519Key.from_seed(os.urandom(32)) for _ in range(2))
    block = Consent.of(AuthorId(author.public), device, 5).signed_by(author).block
    local = Local(AuthorId(author.public), device, block, "pkn/0.15.0", bytes(32), 0, 2, version)
    handshake = ClientHandshake(
        local,
        nonce=os.urandom(32),
        token=os.urandom(32),
        certificate=sha256(certificate).digest(),
        certificate_key=certificate_key(certificate) or b"",
        passes=lambda transcript: [os.urandom(32), os.urandom(96), b"?"],
    )
    message = handshake.start()
    if claim and isinstance(message, m.Hello):
        claimed_author, claimed_device = map(bytes.fromhex, claim.split(":"))
        message = replace(message, author=AuthorId(claimed_author))
        message = replace(message, device=DeviceId(claimed_device)) if claimed_device else message
    url = f"https://{host}:7867/v1/channel"
    async with aiohttp.ClientSession() as session, session.ws_connect(url, ssl=client_context()) as channel:
        with suppress(ChannelError, TimeoutError, TypeError):
            while True:
                await channel.send_bytes(encode_message(m.Envelope(message)))
                record("channel", frame := await channel.receive_bytes())
                reply = handshake.receive(decode_message(frame, Stage.HANDSHAKE).message)
                if isinstance(reply, PeerAuthenticated):
                    break
                message = reply
            while True:
                record("channel", await channel.receive_bytes(timeout=_SILENCE_SECONDS))


async def main(own_address: str, host: str, *claims: str) -> None:
    ask_by_mdns(own_address)
    record("phones", read_certificate(host, 7869))
    record("certificate", certificate := read_certificate(host, 7867))
    for claim in ("", *claims):
        await asyncio.gather(*(shake_hands(host, certificate, version, claim) for version in (2, 3)))


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
