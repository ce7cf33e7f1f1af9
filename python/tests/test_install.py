import re
import shutil
import stat
import subprocess
import sys
import zipfile

import pytest
from conftest import ROOT, Node


@pytest.mark.parametrize("source", ["wheel", "git"])
def test_readme_example_runs_outside_the_checkout(source, program, tmp_path):
    repository, site = tmp_path / "repository", tmp_path / "site"
    shutil.copytree(ROOT / "python", repository / "python")

    def run(*command, cwd=repository):
        return subprocess.check_output(command, cwd=cwd, text=True)

    run("chmod", "-R", "go-rwx", ".")  # as under umask 077
    if source == "wheel":
        run(sys.executable, "-m", "build", "--no-isolation", "python")  # builds the wheel from the sdist
        [package] = repository.glob("python/dist/*.whl")
        with zipfile.ZipFile(package) as wheel:
            assert [file.filename for file in wheel.filelist if not (file.external_attr >> 16) & stat.S_IROTH] == []
    else:
        run("git", "init", "-q")
        run("git", "add", ".")
        run("git", "-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "--no-gpg-sign", "-m", "test")
        package = f"git+{repository.as_uri()}#subdirectory=python"
    run(sys.executable, "-m", "pip", "install", "--no-index", "--no-deps", "--no-build-isolation", "-t", site, package)
    shutil.rmtree(repository)

    assert (site / "ticketing_reservations/py.typed").exists()
    metadata = next(site.glob("*.dist-info/METADATA")).read_text()
    assert re.findall(r"Requires-Dist: (\w+)", metadata) == ["anyio", "httptools", "idna"]
    assert "Project-URL: Homepage, https://" in metadata
    links = re.findall(r"\]\((.*?)\)", metadata)
    assert links
    assert [link for link in links if not link.startswith(("https://", "#"))] == []
    example = re.search(r"```python file=example.py\n(.*?)```", (ROOT / "python/README.md").read_text(), re.DOTALL)[1]
    with Node(program, FIRST_TOKEN="1799136000000001") as node:
        output = run(sys.executable, "-c", example.replace("127.0.0.1:5290", node.address), cwd=site)
    assert output == "holding seat-12 with token 1799136000000001\n"

    unit_test = re.search(r"```python\n(import pytest\n.*?)```", (ROOT / "python/README.md").read_text(), re.DOTALL)[1]
    (site / "test_shop.py").write_text(unit_test)
    assert "1 passed" in run(sys.executable, "-m", "pytest", "test_shop.py", cwd=site)
