// A provider of OpenID Connect, by npm's `oidc-provider`: node provider.mjs PORT CALLBACK
// Each start has a new key. Anyone may log in, and the name `a+b` has the address of `a`.
import { generateKeyPairSync } from "node:crypto";

const { default: Provider } = await import(`${process.env.BONSAIDB_NODE_MODULES}/oidc-provider/lib/index.js`);
const [port, callback] = process.argv.slice(2);

const provider = new Provider(`http://localhost:${port}`, {
  clients: [{ client_id: "site", client_secret: "secret", redirect_uris: [callback] }],
  jwks: { keys: [generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" })] },
  pkce: { required: () => true },
  claims: { email: ["email", "email_verified"], profile: ["preferred_username"] },
  findAccount: (_, sub) => ({
    accountId: sub,
    claims: () => ({ sub, preferred_username: sub.split("+")[0], email: `${sub.split("+")[0]}@example.com`, email_verified: !sub.endsWith("unverified") }),
  }),
});
// Its pages would wait for a font from the internet.
provider.use((context, next) => (context.set("content-security-policy", "style-src 'unsafe-inline'"), next()));
provider.listen(port, "127.0.0.1");
