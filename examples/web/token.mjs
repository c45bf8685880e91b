// Signs tokens for users, as a backend does after a login. It needs no package.
import { createHmac } from "node:crypto";

// `waxwing dev` accepts tokens with this secret. In production, use your own: docs/tokens.md.
const SECRET = process.env.WAXWING_SECRET ?? "waxwing-development-secret-known-to-everybody";
const ISSUER = process.env.WAXWING_ISSUER ?? "development";

const encode = value => Buffer.from(JSON.stringify(value)).toString("base64url");

// `claims` are the user's rights, such as { subscribe: ["room:*"], presence: ["room:*"] }.
// They are patterns. In text from a user, put a backslash in front of each of * ? [ ] and \.
export function sign(user, claims, seconds = 3600) {
  const iat = Math.floor(Date.now() / 1000);
  const payload = { iss: ISSUER, aud: "waxwing", sub: user, iat, exp: iat + seconds, ...claims };
  const text = `${encode({ alg: "HS256", typ: "JWT" })}.${encode(payload)}`;
  return `${text}.${createHmac("sha256", SECRET).update(text).digest("base64url")}`;
}
