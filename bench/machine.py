"""The kind of machine, and how busy it is."""

import os
import platform
import socket
import sqlite3
import time
from pathlib import Path

_VECTOR_FLAGS = ("sse4", "avx", "amx", "fma", "asimd", "sve")
"""The starts of the names of the instruction sets on which the models' speed depends."""


def facts() -> dict[str, object]:
    """`load`: processes that wanted a processor in the last minute."""
    cpu = _read_cpu_info()
    return {
        "processor": cpu.get("model name", platform.processor()),
        # Virtual machines of different generations give the same name.
        "processor_model": "/".join(cpu.get(field, "?") for field in ("cpu family", "model", "stepping")),
        "vector_flags": [
            flag
            for flag in cpu.get("flags", cpu.get("Features", "")).split()
            if flag.startswith(_VECTOR_FLAGS)
        ],
        "processors": os.cpu_count(),
        "load": os.getloadavg()[0],
        "when": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime()),
        "machine": platform.machine(),
        "system": f"{platform.system()} {platform.release()}",
        "python": platform.python_version(),
        "sqlite": sqlite3.sqlite_version,
    }


def _read_cpu_info() -> dict[str, str]:
    """Read what Linux says about the processor. Other systems give nothing."""
    about = Path("/proc/cpuinfo")
    lines = about.read_text(encoding="utf-8").splitlines() if about.exists() else []
    fields = (line.partition(":") for line in lines)
    return {name.strip(): value.strip() for name, _, value in fields}


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return int(server.getsockname()[1])


def busy_seconds() -> float:
    """Processor seconds since the machine started, of everything that runs on it."""
    # proc(5): user, nice, system, idle, iowait, irq, softirq; the rest is others' or counted twice.
    user, nice, system, _, _, irq, softirq = Path("/proc/stat").read_text().split(maxsplit=8)[1:8]
    ticks = sum(map(int, (user, nice, system, irq, softirq)))
    return ticks / os.sysconf("SC_CLK_TCK")
