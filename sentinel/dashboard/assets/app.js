// Live updates. The sentinel sends the content of <main> as a server-sent event on each change.
// The DOM is patched in place to preserve focus, selection and open <details> elements.
'use strict';

const main = document.getElementById('main');
const live = document.getElementById('live');

// same reports whether node a can be patched to match b instead of being replaced.
const same = (a, b) => a.nodeType === b.nodeType && a.nodeName === b.nodeName && (a.id || '') === (b.id || '');

function morph(now, next) {
  if (now.nodeType !== Node.ELEMENT_NODE) {
    if (now.data !== next.data) now.data = next.data;
    return;
  }
  // Keep the text that formatTimes generated for an unchanged timestamp.
  if (now.localName === 'time' && now.dateTime === next.dateTime) return;
  for (const { name } of [...now.attributes]) {
    if (!next.hasAttribute(name) && !(now.localName === 'details' && name === 'open')) now.removeAttribute(name);
  }
  for (const { name, value } of next.attributes) {
    if (now.getAttribute(name) !== value) now.setAttribute(name, value);
  }
  morphChildren(now, next);
}

function morphChildren(now, next) {
  const known = new Map([...now.children].filter((e) => e.id).map((e) => [e.id, e]));
  let at = now.firstChild;
  for (const want of [...next.childNodes]) {
    const moved = want.id && known.get(want.id);
    if (moved && moved !== at) {
      now.insertBefore(moved, at);
      at = moved;
    }
    if (at && same(at, want)) {
      morph(at, want);
      at = at.nextSibling;
    } else {
      now.insertBefore(want, at);
    }
  }
  while (at) {
    const gone = at;
    at = at.nextSibling;
    gone.remove();
  }
}

// clockOffset is how far the sentinel's clock is ahead of the browser's, in ms.
const clockOffset = Date.parse(document.body.dataset.now) - Date.now() || 0;

// formatTimes renders each <time> element as a relative or local time.
function formatTimes() {
  const now = Date.now() + clockOffset;
  for (const t of main.querySelectorAll('time')) {
    const then = new Date(t.dateTime);
    const s = Math.round((now - then) / 1000);
    const text = s < -5 ? then.toLocaleString() : s < 60 ? `${Math.max(0, s)} s ago` : s < 3600 ? `${Math.floor(s / 60)} min ago`
      : s < 86400 ? `${Math.floor(s / 3600)} h ago` : then.toLocaleString();
    if (t.textContent !== text) t.textContent = text;
    if (!t.title) t.title = then.toLocaleString();
  }
}

function setStatus(text, lost) {
  if (live.textContent !== text) live.textContent = text; // screen readers announce every change
  live.classList.toggle('lost', lost);
  live.hidden = false;
}

let source;
let retry;
function connect() {
  clearTimeout(retry);
  source?.close();
  const url = new URL(location.href);
  url.hash = '';
  url.searchParams.set('live', '');
  source = new EventSource(url);
  source.onopen = () => setStatus('Live', false);
  source.onmessage = (event) => {
    const next = new DOMParser().parseFromString(event.data, 'text/html').body;
    morphChildren(main, next);
    formatTimes();
  };
  source.onerror = () => {
    setStatus('Disconnected: this page may be out of date', true);
    source.close();
    retry = setTimeout(connect, 2000);
  };
}

formatTimes();
setInterval(formatTimes, 1000);
if ('live' in main.dataset) {
  connect();
  // Disconnect hidden tabs: this saves work, and browsers limit the connections per host.
  document.addEventListener('visibilitychange', () => {
    if (document.hidden) {
      clearTimeout(retry);
      source.close();
    } else {
      connect();
    }
  });
}
