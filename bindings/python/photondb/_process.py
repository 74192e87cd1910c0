"""The extension module of this process, and what happens at a fork and at the exit."""

from __future__ import annotations

import atexit
import contextlib
import importlib.machinery
import importlib.util
import os
import sys
import threading
from types import ModuleType

_NAME = f"{__package__}._native"

_module: ModuleType | None = None
_owner: int | None = None
_loading = threading.Lock()
_lock_files: set[str] = set()


def native() -> ModuleType:
    """Loads the module at its first use."""
    global _module, _owner
    with _loading:
        if _module is None:
            _module = importlib.import_module(_NAME)
            atexit.register(_checkpoint)
        elif _owner != os.getpid():
            _module = _load_copy(str(sys.modules[_NAME].__file__))
        _owner = os.getpid()
        return _module


def _load_copy(original: str) -> ModuleType:
    """The library's locks and queues refer to threads that a forked child lacks. A copy has new global variables."""
    import shutil
    import tempfile

    with contextlib.ExitStack() as cleanup:
        if hasattr(os, "memfd_create"):
            # The descriptor stays open, because the loader would take another library of this name for the same.
            path = f"/proc/self/fd/{os.memfd_create('photondb')}"
        else:
            path = os.path.join(cleanup.enter_context(tempfile.TemporaryDirectory()), "_native.so")
        shutil.copyfile(original, path)
        loader = importlib.machinery.ExtensionFileLoader(_NAME, path)
        module = importlib.util.module_from_spec(importlib.machinery.ModuleSpec(_NAME, loader, origin=path))
        loader.exec_module(module)
        return module


def note_directory(directory: str) -> None:
    """Records a directory that this process is about to lock."""
    _lock_files.add(os.path.abspath(os.path.join(directory, "lock")))


def _after_fork() -> None:
    """Closes the inherited lock files, which would keep their directories locked if the parent were killed."""
    global _loading
    _loading = threading.Lock()
    locks = []
    while _lock_files:
        with contextlib.suppress(OSError):
            locks.append(os.stat(_lock_files.pop()))
    for descriptor in map(int, os.listdir("/dev/fd") if locks else []):
        # The list includes the descriptor with which it was read.
        with contextlib.suppress(OSError):
            status = os.fstat(descriptor)
            if any(os.path.samestat(status, lock) for lock in locks):
                os.close(descriptor)


def _checkpoint() -> None:
    if _module is not None and _lock_files:
        _module.Handle().call("exit", "", "")


os.register_at_fork(after_in_child=_after_fork)
