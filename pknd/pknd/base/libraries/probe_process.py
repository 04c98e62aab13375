"""Process that tries imports: `python -m pknd.base.libraries.probe_process`.

A request is a module's name. The reply is empty, or has the package that failed, a space, and the reason.
This process sees no text of any user, so its errors can be logged, unlike those of other children.
"""

from importlib import import_module

from pknd.base.libraries.catalogue import LIBRARIES, describe_error, find_culprit
from pknd.base.worker import Pipes


def try_import(request: bytes) -> bytes:
    module = request.decode()
    try:
        import_module(module)
    except Exception as error:
        library = find_culprit(error) or LIBRARIES.get(module.partition(".")[0])
        package = module if library is None else library.package
        is_absent = isinstance(error, ModuleNotFoundError) and error.name == package
        if is_absent and library is not None and library.is_optional:
            return b""
        return f"{package} {describe_error(error)}".encode(errors="replace")
    return b""


if __name__ == "__main__":
    Pipes.to_daemon().serve(try_import)
