import ast
import unittest
from graphlib import CycleError, TopologicalSorter
from pathlib import Path

import mosaik


def check_no_cycle(sources: dict[str, str]) -> None:
    """Counts every import, including those under `TYPE_CHECKING` and inside functions."""
    graph: TopologicalSorter[str] = TopologicalSorter()
    for name, source in sources.items():
        for node in ast.walk(ast.parse(source)):
            paths = []
            if isinstance(node, ast.Import):
                paths = [alias.name for alias in node.names]
            elif isinstance(node, ast.ImportFrom):
                parent = ".".join(filter(None, ["mosaik" if node.level else "", node.module]))
                paths = [f"{parent}.{alias.name}" for alias in node.names]
            for package, module, *_ in (f"{path}.".split(".") for path in paths):
                if package == "mosaik":
                    graph.add(name, module if module in sources else "__init__")
    graph.prepare()


class Imports(unittest.TestCase):
    def test_no_modules_import_each_other(self) -> None:
        check_no_cycle({path.stem: path.read_text("utf-8") for path in Path(mosaik.__file__).parent.glob("*.py")})

    def test_the_check_finds_each_kind_of_import(self) -> None:
        for source in (
            "if TYPE_CHECKING:\n from .a import A",
            "def run():\n from . import a",
            "import mosaik.a",
            "from mosaik import A",
        ):
            sources = {"__init__": "from .a import A", "a": "from .b import B", "b": source}
            self.assertRaises(CycleError, check_no_cycle, sources)
