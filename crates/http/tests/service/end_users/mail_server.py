"""An aiosmtpd server for tests: mail_server.py plain|starttls|tls CERTIFICATE KEY. It prints its port, and then each mail as JSON."""

import asyncio
import email.policy
import json
import logging
import ssl
import sys

from aiosmtpd.smtp import SMTP, AuthResult

logging.disable()
mode = sys.argv[1]
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain(*sys.argv[2:])


class Printer:
    async def handle_DATA(self, server, session, envelope):
        mail = email.message_from_bytes(envelope.content, policy=email.policy.default)
        print(json.dumps({
            "to": envelope.rcpt_tos,
            "from": mail["From"],
            "text": mail.get_content(),
            "encrypted": server.transport.get_extra_info("ssl_object") is not None,
            "authenticated": bool(session.authenticated),
        }), flush=True)
        return "250 OK"


def authenticate(server, session, envelope, mechanism, credentials):
    return AuthResult(success=tuple(credentials) == (b"site", b"p@ss"), handled=False)


def connection():
    return SMTP(Printer(), hostname="localhost", tls_context=tls if mode == "starttls" else None,
                authenticator=authenticate, auth_require_tls=False)


async def main():
    server = await asyncio.get_running_loop().create_server(connection, "127.0.0.1", 0, ssl=tls if mode == "tls" else None)
    print(server.sockets[0].getsockname()[1], flush=True)
    await asyncio.sleep(300)


asyncio.run(main())
