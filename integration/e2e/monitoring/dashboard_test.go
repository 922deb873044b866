package monitoring

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// In a real browser, dashboard actions require the correct password, and an open page shows both
// planned and automatic failovers without reloading.
func TestDashboardInABrowser(t *testing.T) {
	harness.Parallel(t)
	b := startBrowser(t)
	m := newMonitored(t)
	master, replica, sentinel := m.Servers[0], m.Servers[1], m.Sentinels[0]
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	page := m.url(sentinel, "/masters/"+harness.MasterName)
	b.open(page)
	b.waitFor(`document.querySelector('.badge').textContent === 'Healthy'`)
	if !b.eval(`document.querySelector('.actions') === null`) {
		t.Error("actions are shown although http-user is not set")
	}
	if _, err := harness.Query(sentinel, "SENTINEL", "CONFIG", "SET", "http-user", "admin", "http-password-file", file); err != nil {
		t.Fatal(err)
	}
	b.waitFor(`document.querySelector('.actions') !== null`) // the page updates without a reload

	b.open(page + "/failover")
	b.submit("admin", "wrong")
	b.waitFor(`document.getElementById('error')?.textContent.includes('Wrong user or password')`)
	if got, _ := m.AgreedMaster(); got != master {
		t.Fatalf("the master is %v", got)
	}
	b.submit("admin", "secret")
	b.waitFor(`location.pathname === '/masters/` + harness.MasterName + `'`)
	b.waitFor(isMaster(replica))
	m.AwaitMaster(master)
	m.AwaitSettled()

	b.open(m.url(sentinel, "/"))
	b.waitFor(isMaster(replica))
	b.do(chromedp.Evaluate[chromedp.Void](`window.sameDocument = true`))
	replica.Kill() // the current master
	b.waitFor(isMaster(master))
	b.waitFor(`document.querySelector('details.failover .how').textContent.includes('automatic')`)
	if !b.eval(`window.sameDocument === true`) {
		t.Error("the page was loaded again")
	}
	if errs := b.consoleErrors(); errs != "" {
		t.Errorf("browser errors: %s", errs)
	}
}

// isMaster returns a JavaScript expression that is true if the page shows p as the master.
func isMaster(p *harness.Process) string {
	return fmt.Sprintf(`document.getElementById('node-%s')?.classList.contains('master')`, p.Addr())
}

// browser is a headless Chromium with one page.
type browser struct {
	t   *testing.T
	ctx context.Context

	mu     sync.Mutex // guards errors
	errors []string   // script errors and Content-Security-Policy violations
}

func startBrowser(t *testing.T) *browser {
	t.Helper()
	path := skip.WithoutProgram(t, "chromium")
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.NoSandbox, chromedp.StartTimeout(harness.WaitTimeout), chromedp.UserDataDir(t.TempDir()))
	ctx, stop := chromedp.NewExecAllocator(t.Context(), options...)
	ctx, closePage := chromedp.NewContext(ctx)
	t.Cleanup(func() { closePage(); stop() })
	b := &browser{t: t, ctx: ctx}
	if err := chromedp.Listen(ctx, func(ev any) {
		b.mu.Lock()
		defer b.mu.Unlock()
		switch ev := ev.(type) {
		case *runtime.EventExceptionThrown:
			b.errors = append(b.errors, (&chromedp.ExceptionError{ExceptionDetails: ev.ExceptionDetails}).Error())
		case *log.EventEntryAdded:
			if ev.Entry.Source == log.EntrySourceSecurity || ev.Entry.Source == log.EntrySourceJavascript {
				b.errors = append(b.errors, ev.Entry.Text)
			}
		}
	}); err != nil {
		t.Fatal(err)
	}
	return b
}

func (b *browser) do(actions ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	if err := chromedp.Do(b.ctx, actions...); err != nil {
		b.t.Fatal(err)
	}
}

func (b *browser) open(url string) {
	b.t.Helper()
	var res *http.Response
	harness.Eventually(b.t, func() (err error) {
		if res, err = http.Get(url); err == nil {
			err = res.Body.Close()
		}
		return err
	})
	b.do(chromedp.Navigate(url))
}

// submit fills in and submits an action form, then waits for the response to load.
func (b *browser) submit(user, password string) {
	b.t.Helper()
	b.do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf(
		`document.getElementById('user').value = %q; document.getElementById('password').value = %q`, user, password)),
		b.click("input[name=confirm]"))
	ctx, cancel := context.WithTimeout(b.ctx, harness.WaitTimeout)
	defer cancel()
	if _, err := chromedp.RunResponse(ctx, b.click("button")); err != nil {
		b.t.Fatal(err)
	}
}

// click returns a mouse click at the element's current position. [chromedp.Click] uses a DOM node ID,
// which may be stale after navigation.
func (b *browser) click(selector string) chromedp.Action[chromedp.Void] {
	b.t.Helper()
	at, err := chromedp.Run(b.ctx, chromedp.Evaluate[[2]float64](fmt.Sprintf(`{
		const e = document.querySelector(%q);
		e.scrollIntoView({block: 'center', behavior: 'instant'});
		const r = e.getBoundingClientRect();
		[r.x + r.width/2, r.y + r.height/2]
	}`, selector)))
	if err != nil {
		b.t.Fatal(err)
	}
	return chromedp.MouseClickXY(at[0], at[1])
}

// eval evaluates a JavaScript condition in the page.
func (b *browser) eval(condition string) bool {
	b.t.Helper()
	ok, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool](`Boolean(`+condition+`)`))
	if err != nil {
		b.t.Fatal(err)
	}
	return ok
}

func (b *browser) waitFor(condition string) {
	b.t.Helper()
	harness.Eventually(b.t, func() error {
		if !b.eval(condition) {
			text, _ := chromedp.Run(b.ctx, chromedp.Evaluate[string](`document.body.innerText`))
			return fmt.Errorf("%s is false on page\n%s", condition, text)
		}
		return nil
	})
}

func (b *browser) consoleErrors() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Join(b.errors, "\n")
}
