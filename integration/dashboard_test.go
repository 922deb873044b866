package integration

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

// In a browser, an action is refused without the password and done with it, and a failover
// shows on an open page, whether somebody asked for it or the master died.
func TestDashboardInABrowser(t *testing.T) {
	t.Parallel()
	b := startBrowser(t)
	m := newMonitored(t)
	master, replica, sentinel := m.data[0], m.data[1], m.sentinels[0]
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	page := m.url(sentinel, "/masters/"+setName)
	b.open(page)
	b.until(`document.querySelector('.badge').textContent === 'Healthy'`)
	if !b.is(`document.querySelector('.actions') === null`) {
		t.Error("without a user there are actions")
	}
	if _, err := ask(sentinel, "SENTINEL", "CONFIG", "SET", "http-user", "admin", "http-password-file", file); err != nil {
		t.Fatal(err)
	}
	b.until(`document.querySelector('.actions') !== null`) // the page is live

	b.open(page + "/failover")
	b.submit("admin", "wrong")
	b.until(`document.getElementById('error')?.textContent.includes('Wrong user or password')`)
	if got, _ := m.agreed(); got != master {
		t.Fatalf("the master is %v", got)
	}
	b.submit("admin", "secret")
	b.until(`location.pathname === '/masters/` + setName + `'`)
	b.until(isMaster(replica))
	m.awaitMaster(master)
	m.awaitSettled()

	b.open(m.url(sentinel, "/"))
	b.until(isMaster(replica))
	b.do(chromedp.Evaluate[chromedp.Void](`window.sameDocument = true`))
	replica.Kill() // it is the master now
	b.until(isMaster(master))
	b.until(`document.querySelector('details.failover .how').textContent.includes('automatic')`)
	if !b.is(`window.sameDocument === true`) {
		t.Error("the page was loaded again")
	}
	if complaints := b.complaints(); complaints != "" {
		t.Errorf("the browser says: %s", complaints)
	}
}

// isMaster is whether a page shows a server as the master.
func isMaster(p *process) string {
	return fmt.Sprintf(`document.getElementById('node-%s')?.classList.contains('master')`, p.Addr())
}

// browser is a headless Chromium with one page.
type browser struct {
	t   *testing.T
	ctx context.Context

	mu   sync.Mutex // guards said
	said []string   // errors of scripts, and what the Content-Security-Policy refused
}

func startBrowser(t *testing.T) *browser {
	t.Helper()
	path, err := exec.LookPath("chromium")
	if err != nil {
		t.Skip("chromium is not installed")
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.NoSandbox, chromedp.StartTimeout(patience), chromedp.UserDataDir(t.TempDir()))
	ctx, stop := chromedp.NewExecAllocator(t.Context(), options...)
	ctx, closePage := chromedp.NewContext(ctx)
	t.Cleanup(func() { closePage(); stop() })
	b := &browser{t: t, ctx: ctx}
	if err := chromedp.Listen(ctx, func(ev any) {
		b.mu.Lock()
		defer b.mu.Unlock()
		switch ev := ev.(type) {
		case *runtime.EventExceptionThrown:
			b.said = append(b.said, (&chromedp.ExceptionError{ExceptionDetails: ev.ExceptionDetails}).Error())
		case *log.EventEntryAdded:
			if ev.Entry.Source == log.EntrySourceSecurity || ev.Entry.Source == log.EntrySourceJavascript {
				b.said = append(b.said, ev.Entry.Text)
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
	eventually(b.t, func() (err error) {
		if res, err = http.Get(url); err == nil {
			err = res.Body.Close()
		}
		return err
	})
	b.do(chromedp.Navigate(url))
}

// submit fills in the form of an action and sends it. It returns when the answer has loaded.
func (b *browser) submit(user, password string) {
	b.t.Helper()
	b.do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf(
		`document.getElementById('user').value = %q; document.getElementById('password').value = %q`, user, password)),
		b.click("input[name=confirm]"))
	ctx, cancel := context.WithTimeout(b.ctx, patience)
	defer cancel()
	if _, err := chromedp.RunResponse(ctx, b.click("button")); err != nil {
		b.t.Fatal(err)
	}
}

// click is a click of the mouse where an element is now. [chromedp.Click] would go by the number of a
// node, which may still be that of the page before.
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

// is evaluates a condition in the page.
func (b *browser) is(condition string) bool {
	b.t.Helper()
	ok, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool](`Boolean(`+condition+`)`))
	if err != nil {
		b.t.Fatal(err)
	}
	return ok
}

func (b *browser) until(condition string) {
	b.t.Helper()
	eventually(b.t, func() error {
		if !b.is(condition) {
			text, _ := chromedp.Run(b.ctx, chromedp.Evaluate[string](`document.body.innerText`))
			return fmt.Errorf("%s is not true of\n%s", condition, text)
		}
		return nil
	})
}

func (b *browser) complaints() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Join(b.said, "\n")
}
