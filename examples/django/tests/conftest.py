"""Fixtures. scripts/test-django sets DATABASE to a kind of scripts/database, and puts the programs on PATH."""

import os
from contextlib import closing

import pytest

pytest.register_assert_rewrite("rig")

from rig import LONG, Shop, migrated_database


def pytest_configure(config):
    config.addinivalue_line("markers", "short_form_only_on(kind): the other database runs it in the long form")


def pytest_collection_modifyitems(items):
    def is_due(item):
        marker = item.get_closest_marker("short_form_only_on")
        return LONG or marker is None or marker.args == (os.environ["DATABASE"],)

    items[:] = filter(is_due, items)


@pytest.fixture(scope="session")
def database(tmp_path_factory):
    with migrated_database(os.environ["DATABASE"], tmp_path_factory.mktemp("migrate")) as database:
        yield database


@pytest.fixture(scope="session")
def running_shop(database, tmp_path_factory):
    with closing(Shop(database, tmp_path_factory.mktemp("shop"))) as shop:
        yield shop


@pytest.fixture
def shop(running_shop):
    running_shop.reset()
    yield running_shop
    print(running_shop.log.read_text()[-8000:])
