"""ClaudeFS without a mount: an fsspec file system for ``claudefs://HOST/PATH``.

``claudefs.torch`` adds datasets and checkpoints for PyTorch.
"""

from ._connection import Options
from ._file import BufferedFile, File
from ._filesystem import ClaudeFileSystem
from ._volumes import Quota, Totals

__all__ = ["BufferedFile", "ClaudeFileSystem", "File", "Options", "Quota", "Totals"]
