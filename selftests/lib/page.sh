# shellcheck shell=bash
# page.sh - runs the script of the status page without a browser. It needs node.

page() { # PORT: the text of the page's elements, drawn by its script
	curl -sf "http://127.0.0.1:$1/status.json" >status.json && node -e '
		const fs = require("fs"), all = new Map(), text = (e) => [e.textContent, ...e.children.map(text)].join("|");
		const make = () => ({ children: [], parentElement: {}, content: { cloneNode: make }, querySelector: make,
			after(e) { this.nextElementSibling = e; }, append(...c) { this.children.push(...c); },
			replaceChildren(...c) { this.children = c; } });
		require("vm").runInNewContext(fs.readFileSync(process.argv[1], "utf8"), {
			AbortSignal, fetch: async () => ({ ok: true, json: async () => JSON.parse(fs.readFileSync("status.json")) }),
			document: { createElement: make, getElementById: (id) => all.get(id) ?? all.set(id, make()).get(id) },
			setTimeout: () => all.forEach((e, id) => console.log(id, text(e))) });' "$T_TOP/server/web/status.js"
}
