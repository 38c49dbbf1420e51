"""fsspec's own suite for implementations."""

import pytest
from fsspec.tests import abstract

from claudefs import ClaudeFileSystem
from support import SERVERS


class Fixtures(abstract.AbstractFixtures):
    @pytest.fixture
    def fs(self):
        return ClaudeFileSystem(SERVERS)

    @pytest.fixture
    def fs_path(self, top):
        return top


class TestCopy(abstract.AbstractCopyTests, Fixtures):
    pass


class TestGet(abstract.AbstractGetTests, Fixtures):
    pass


class TestPut(abstract.AbstractPutTests, Fixtures):
    pass


class TestPipe(abstract.AbstractPipeTests, Fixtures):
    pass


class TestOpen(abstract.AbstractOpenTests, Fixtures):
    pass
