package packaging

import (
	"fmt"
	"os/exec"
	"slices"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

func needSiteTools(t *testing.T) {
	t.Helper()
	harness.Need(t, "dot")
	const probe = `import markdown_it, mkdocs.utils; mkdocs.utils.get_theme_dir("material")`
	if exec.Command("/usr/bin/python3", "-c", probe).Run() != nil {
		skip.Missing(t, "Debian's mkdocs, mkdocs-material and python3-markdown-it")
	}
}

// The manual builds without a dead link, its search works from file://, and the build is reproducible.
func TestLongSite(t *testing.T) {
	tier.Need(t, tier.CI)
	needSiteTools(t)
	harness.Parallel(t)
	s := &sandbox{t: t, dir: t.TempDir()}
	s.sh(`"$DEPLOY/../scripts/site/build.py" site`)
	checkSearch(t, "file://"+s.dir+"/site/how-to/install.html", "repl-ping-replica-period", "Data server directives: Replication")
	if tier.Includes(t, tier.Full) {
		s.sh(`umask 077; TZ=Asia/Tokyo LC_ALL=C "$DEPLOY/../scripts/site/build.py" again; diff -r site again`)
	}
}

// checkSearch opens a page in a browser, and waits until a search lists the wanted "PAGE: SECTION".
func checkSearch(t *testing.T, url, query, wantTitle string) {
	t.Helper()
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(skip.WithoutProgram(t, "chromium")),
		chromedp.NoSandbox, chromedp.StartTimeout(harness.WaitTimeout), chromedp.UserDataDir(t.TempDir()))
	ctx, stop := chromedp.NewExecAllocator(t.Context(), options...)
	defer stop()
	ctx, closePage := chromedp.NewContext(ctx)
	defer closePage()
	harness.Must(t, chromedp.Do(ctx, chromedp.Navigate(url+"?q="+query)))
	harness.Eventually(t, func() error {
		titles, err := chromedp.Run(ctx, chromedp.Evaluate[[]string](
			`[...document.querySelectorAll('.md-search-result__item')].map(
				result => [...result.querySelectorAll('h1')].slice(0, 2).map(title => title.textContent).join(': '))`))
		if err == nil && !slices.Contains(titles, wantTitle) {
			err = fmt.Errorf("the search for %s lists %q, want %q", query, titles, wantTitle)
		}
		return err
	})
}

// The site has every page and every linked file of a small repository, and the build names each kind of fault.
func TestSiteChecks(t *testing.T) {
	needSiteTools(t)
	harness.Parallel(t)
	s := &sandbox{t: t, dir: t.TempDir()}
	s.sh(`mkdir -p scripts docs/how-to examples; cp -R "$DEPLOY/../scripts/site" scripts`)
	s.write("CHANGELOG.md", "# Changelog\n")
	s.write("examples/a.conf", "port 6379\n")
	s.write("examples/main.go", "package main\n")
	s.write("docs/README.md", "# Manual\n\n| Area | Tasks |\n| --- | --- |\n| Recover | [Restore](how-to/restore.md#with---force) |\n")
	s.write("docs/how-to/restore.md", "# Restore\n\n## With `--force`\n\nSee the [examples](../../examples).\n")
	s.write("docs/how-to/new.md", "# Not in the index\n")
	const build = "scripts/site/build.py site"
	s.sh(build + "; cmp examples/a.conf site/source/examples/a.conf")
	harness.Equal(t, s.sh("find site -name '*.go'"), "") // go test ./... would find them in dist/site
	s.sh("cat site/index.html", "Recover", `href="how-to/new.html"`)

	s.write("docs/how-to/new.md", "# New\n\n[Gone](gone.md)\n\n```mermaid\npie\n```\n")
	s.fails(build, "docs/how-to/new.md:3: the repository has no docs/how-to/gone.md\n"+
		"docs/how-to/new.md:5: scripts/site/diagrams.py cannot draw this Mermaid statement: pie")
	s.write("docs/how-to/new.md", "# New\n\n[Gone](restore.md#gone) ![Remote](https://example.com/a.png)\n")
	s.fails(build, "how-to/new.html: how-to/restore.html has no anchor #gone\n"+
		"how-to/new.html: https://example.com/a.png would be loaded from the network")
	s.fails("scripts/site/build.py examples", "is not an earlier build of the site")
}
