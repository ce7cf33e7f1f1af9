"""The direction of imports among the package's own modules."""

import ast
import graphlib

from conftest import ROOT


def imported_by(path):
    """Yield the siblings that a module imports, also lazily or only for their types."""
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.ImportFrom) and node.level == 1:
            yield from [node.module] if node.module else [alias.name for alias in node.names]


def test_the_imports_have_no_cycle():
    modules = (ROOT / "python/src/ticketing_reservations").glob("*.py")
    imports = {path.stem: set(imported_by(path)) for path in modules}
    order = list(graphlib.TopologicalSorter(imports).static_order())  # raises CycleError
    assert order.index("_http") < order.index("_transport")
