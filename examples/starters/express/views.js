// The layout of all pages. html`…` escapes each value.
import { html, liveScript } from 'waxwing-client';

export function page(req, title, content) {
  const logout = html`<button id="logout" class="quiet">Log out</button>`;
  return String(html`<!doctype html>
    <html lang="en">
      <head>
        <meta charset="utf-8">
        <meta name="viewport" content="width=device-width, initial-scale=1">
        <meta name="turbo-cache-control" content="no-preview">
        <title>${title} · waxwing-starter</title>
        <link rel="icon" href="data:,">
        <link rel="stylesheet" href="/style.css">
        ${liveScript()}
        <script type="module" src="/turbo.js"></script>
      </head>
      <body data-turbo="false">
        <header class="row">
          <a href="/">waxwing-starter</a>
          ${req.user && html`<span>${req.user.name}</span>${form(req, '/logout', logout)}`}
        </header>
        <main>${content}</main>
      </body>
    </html>`);
}

/** A page with a heading and a short content. */
export function panel(req, title, content) {
  return page(req, title, html`<div class="panel"><h1>${title}</h1>${content}</div>`);
}

/** An ordinary form, with the token against cross-site request forgery. */
export function form(req, action, content) {
  return html`
    <form method="post" action="${action}">
      <input type="hidden" name="csrf" value="${req.session.csrf}">${content}
    </form>`;
}

/** Returns a field of a posted form. A missing or repeated field is empty. */
export function field(req, name) {
  return typeof req.body?.[name] === 'string' ? req.body[name] : '';
}

export function fail(res, status, title, text) {
  res.status(status).send(panel(res.req, title, html`<p>${text}</p><a href="/">Your teams</a>`));
}
