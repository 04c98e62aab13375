"""What a codec makes of a frame. As a program, it judges pickled frames with the pkn that runs it."""

import pickle
import sys
from dataclasses import astuple
from typing import Any

from pkn_protocol.channel.codec import Stage, decode_message, encode_message
from pkn_protocol.channel.errors import ChannelError


def verdicts(frame):
    """Return for each stage the close code, or the message's class, values and bytes as they are written."""
    return [_verdict(frame, stage) for stage in Stage]


def _verdict(frame, stage):
    try:
        envelope = decode_message(frame, stage)
    except ChannelError as error:
        return int(error.code)
    message: Any = envelope.message
    values = list(map(repr, astuple(message)))
    return type(message).__name__, values, encode_message(envelope)


if __name__ == "__main__":
    pickle.dump(list(map(verdicts, pickle.load(sys.stdin.buffer))), sys.stdout.buffer)
