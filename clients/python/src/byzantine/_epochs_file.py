"""Where a client keeps its reconfiguration proofs between runs."""

import logging
import os
import secrets
from pathlib import Path

from ._text import require

MAX_EPOCHS_BYTES = 64 << 20


class EpochsFile:
    def __init__(self, path: Path) -> None:
        self.path = path.absolute()
        self._warned = False

    def read(self) -> str:
        """Empty if there is no file."""
        if not self.path.exists():
            return ""
        fits = self.path.is_file() and self.path.stat().st_size <= MAX_EPOCHS_BYTES
        require(fits, f"{self.path} is not an epochs file of at most 64 MiB; check the path")
        return self.path.read_bytes().decode(errors="replace")

    def write(self, text: str, last_proof: str) -> None:
        """Does nothing if another process has stored the last proof. Warns only once."""
        # Not its origin: a recovery record may have the checkpoint of the proof before it.
        extra = last_proof.split("\n")[1]
        try:
            if extra not in self.read():
                self._replace(text)
        except (OSError, ValueError) as error:
            # Not `warnings.warn`, which a filter can turn into an exception.
            if not self._warned:
                logging.getLogger("byzantine").warning(
                    "cannot write %s (%s), so the next run starts from the policy's epoch again; "
                    "give `Epochs` a writable path",
                    self.path,
                    error,
                )
            self._warned = True

    def _replace(self, text: str) -> None:
        temporary = self.path.with_name(f"{self.path.name}.{secrets.token_hex(8)}")
        try:
            with temporary.open("xb") as file:
                file.write(text.encode())
                file.flush()
                os.fsync(file.fileno())
            temporary.replace(self.path)
        finally:
            temporary.unlink(missing_ok=True)
