#!/usr/bin/python3
"""Builds the manual as a static site that works from file://, and checks its links.

Usage: scripts/site/build.py DIR

MkDocs and its Material theme provide the layout and the search. markdown-it parses the pages, because
MkDocs's own parser disagrees with GitHub about lists, tables and code blocks. Equal inputs give equal
bytes. The script is written for the packages of Debian 12.
"""

import json
import shutil
import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True  # leave the source tree unmodified

try:
    import mkdocs.commands.build
    import mkdocs.config
    import mkdocs.plugins
    import mkdocs.structure.toc
    from markdown.extensions.toc import nest_toc_tokens

    import links
    import navigation
    import pages
except ImportError as error:
    sys.exit(f"{error}. Install: apt-get install mkdocs mkdocs-material python3-markdown-it graphviz")

HERE = Path(__file__).resolve().parent
THEME_LICENSE = Path("/usr/share/doc/mkdocs-material/copyright")
# MkDocs empties its output directory, so an existing one must have this file of an earlier build.
STYLESHEET = "assets/site.css"


class Content(mkdocs.plugins.BasePlugin):
    """Gives each of MkDocs's empty pages its title, HTML and table of contents."""

    def __init__(self, site):
        self.by_name = {page.markdown_name: page for page in site.pages.values()}

    def on_page_content(self, _html, page, **_):
        source = self.by_name[page.file.src_uri]
        page.title = source.title
        page.toc = mkdocs.structure.toc.get_toc(nest_toc_tokens(source.headings.copy()))  # it empties the list
        return source.html

    def on_env(self, env, **_):
        env.trim_blocks = env.lstrip_blocks = True  # the templates' indentation is half of each page


def run_mkdocs(site, nav, out):
    with tempfile.TemporaryDirectory() as work:
        files = {page.markdown_name: b"" for page in site.pages.values()} | site.files
        files[STYLESHEET] = (HERE / "site.css").read_bytes()
        files["assets/copyright.txt"] = THEME_LICENSE.read_bytes()
        for name, data in files.items():
            Path(work, name).parent.mkdir(parents=True, exist_ok=True)
            Path(work, name).write_bytes(data)
        config = mkdocs.config.load_config(str(HERE / "mkdocs.yml"), docs_dir=work, site_dir=str(out), nav=nav)
        config.plugins["content"] = Content(site)
        mkdocs.commands.build.build(config)


def make_search_offline(site, out):
    """Turns the search index and the search worker into scripts, which is all that file:// may load."""
    index_file = out / "search/search_index.json"
    index = json.loads(index_file.read_text())
    searched = {page.url for page in site.pages.values() if page.in_navigation}
    index["docs"] = [entry for entry in index["docs"] if entry["location"].partition("#")[0] in searched]
    (out / "search/index.js").write_text(f"setSearchIndex({json.dumps(index, sort_keys=True)});\n")

    (worker,) = out.glob("assets/javascripts/workers/search.*.min.js")
    loader = (HERE / "search.js").read_text().replace("WORKER_SOURCE", json.dumps(worker.read_text()))
    (out / "search/loader.js").write_text(loader)


def remove_unused(out):
    """Deletes what only a web server or another language needs. The sitemap also has the build's date."""
    for pattern in ["404.html", "sitemap.xml*", "search/search_index.json", "assets/**/*.map"]:
        for file in out.glob(pattern):
            file.unlink()
    for directory in ["lunr", "workers"]:
        shutil.rmtree(out / "assets/javascripts" / directory)


def main():
    if len(sys.argv) != 2:
        sys.exit(f"usage: {sys.argv[0]} DIR")
    out = Path(sys.argv[1]).resolve()
    if out.exists() and any(out.iterdir()) and not (out / STYLESHEET).exists():
        sys.exit(f"{out} is not empty, and is not an earlier build of the site")

    site = pages.Site(HERE.parent.parent)
    if site.errors:
        sys.exit("\n".join(site.errors))
    run_mkdocs(site, navigation.derive(site), out)
    make_search_offline(site, out)
    remove_unused(out)
    if errors := links.check(out):
        sys.exit("\n".join(errors))
    print(f"{len(site.pages)} pages: {(out / 'index.html').as_uri()}")


if __name__ == "__main__":
    main()
