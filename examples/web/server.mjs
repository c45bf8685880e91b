// A backend for the pages in this folder. Start `waxwing dev`, and then:
//
//   npm install --prefix ../../clients/typescript && npm install && node server.mjs
//
// It does what your backend does: it serves pages, gives users a token, and publishes.
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { sign } from "./token.mjs";

const PORT = process.env.PORT ?? 8080;
const WAXWING = process.env.WAXWING_HTTP ?? "127.0.0.1:7402"; // Never open this port to browsers.
const WEB = process.env.WAXWING_WEB ?? "127.0.0.1:7404";
const FILES = {
  "/": "index.html",
  "/phoenix.html": "phoenix.html",
  "/supabase.html": "supabase.html",
  "/events.html": "events.html",
  "/history.html": "history.html",
  "/phoenix.js": "node_modules/phoenix/priv/static/phoenix.mjs",
  "/supabase.js": "node_modules/@supabase/supabase-js/dist/umd/supabase.js",
};

// The modules of waxwing-client import each other. With a bundler, you need none of this.
const fileOf = path => FILES[path] ??
  path.replace(/^\/waxwing\/([\w/]+\.js)$/, "node_modules/waxwing-client/dist/esm/$1");

const server = createServer(async (request, response) => {
  const { pathname, searchParams } = new URL(request.url, "http://localhost");
  const file = fileOf(pathname);
  try {
    if (pathname === "/token") {
      // Your backend knows the user from its own login, and takes no name from the page.
      const rights = { subscribe: ["example:*", "history:*"], presence: ["example:*"] };
      response.end(JSON.stringify({ token: sign(searchParams.get("user"), rights), web: WEB }));
    } else if (pathname === "/order" && request.method === "POST") {
      // The page inserts this HTML as it is, so it must not contain text from users.
      const order = `<li>\n  Order <b>${Math.floor(Math.random() * 1000)}</b>\n</li>`;
      const published = await fetch(`http://${WAXWING}/v1/topics/history:orders/publish?confirm=cluster`, {
        method: "POST", headers: { "waxwing-event": "order" }, body: order });
      response.writeHead(published.status).end();
    } else if (file !== pathname) {
      const type = pathname.endsWith(".js") ? "text/javascript" : "text/html; charset=utf-8";
      response.setHeader("content-type", type);
      response.end(await readFile(new URL(file, import.meta.url)));
    } else {
      response.writeHead(404).end();
    }
  } catch (error) {
    response.writeHead(500).end(String(error));
  }
});
server.listen(PORT, "127.0.0.1", () => console.log(`http://127.0.0.1:${server.address().port}/`));
