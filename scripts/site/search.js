// A page from file:// may neither fetch a file nor start a worker from one. This script runs before
// the theme's, and gives it the worker as a blob, and a promise that search/index.js resolves.
{
  const element = document.getElementById("__config");
  const config = JSON.parse(element.textContent);
  config.search = URL.createObjectURL(new Blob([WORKER_SOURCE], { type: "text/javascript" }));
  element.textContent = JSON.stringify(config);

  const search = document.getElementById("__search");
  search.index = new Promise((resolve) => {
    window.setSearchIndex = resolve;
  });

  // Split a query like the indexed text. Lunr would take the punctuation of --force or no-loss for operators.
  search.transform = (query) => (query.match(/\w(?:[\w.-]*\w)?/g) ?? []).join(" ").replaceAll("-", "\\-");
}
