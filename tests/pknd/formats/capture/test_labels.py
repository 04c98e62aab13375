"""A label is believed, unless its value is a placeholder, a default, code or prose."""

import random

import pytest
from lxml import etree

from pknd.formats.capture.parsed_content import fingerprint_of
from pknd.formats.capture.secrets.credentials import find_credentials
from pknd.formats.capture.syntax.html import body_with_rows
from pknd.formats.media.documents.blocks import paragraph_texts
from tests.support.secrets import TOKEN, WIFI, letters

VALUE = "Quince4Jelly"
LABELLED = [
    WIFI,
    f"PrivateKey = /{letters(42)}=",
    "Password: kT9(x2!mQ",
    "- **Password:** sunflower\r\n",
    f"The password for the router is {VALUE}.",
    f"WLAN-Passwort: {VALUE}",
    f"密码：{VALUE}",
    f"export DB_PASSWORD={VALUE}",
    f"PGPASSWORD='{VALUE}' psql",
    f'{{"api_key": "{letters(24)}"}}',
    f"SECRET_KEY = '{letters(30)}'",
    f"PrivateKey = {letters(43)}=",
    f"psql postgres://app:{VALUE}@db.internal/shop",
    f"redis://:{letters(16)}@cache:6379",
    f"Server=db;User Id=sa;Password={VALUE};Encrypt=true",
    f"curl -H 'Authorization: Bearer {letters(32)}'",
    "| Site | Password |\n|---|---|\n| bank | sunflower |",
    f"url | username | password\n\nbank.org | bea | {VALUE}",
    f"| Network | Home |\n| Password | {VALUE} |",
    f"curl 'https://api.corp.test/v1?user=a&token={letters(16)}'",
    f"https://api.corp.test/newsletter/send?id=1&token={letters(16)}",
    f"[![build](https://a.test/build.svg?x=1)](https://ci.test/run?a=1&token={letters(16)})",
    "<p><b>Password:</b> sunflower</p>",
    "password: Xk29fj|Qz81",
    "|Password: sunflower|Guests| May |",
    "|<b>Password:</b> sunflower|Guests| May |",
    "  |Password: sunflower|Guests| May |",
    "> | Password: sunflower|Guests| May |",
    f"[The newsletter](https://a.test) has [figures](https://api.corp.test/v1?user=a&token={letters(16)})",
]


@pytest.mark.parametrize("text", LABELLED)
def test_a_labelled_value_is_found_as_uncertain(text: str) -> None:
    assert [found.is_certain for found in find_credentials(f"# Setup\n\n{text}\n")] == [False]


@pytest.mark.parametrize("line_end", ["\n", "\r\n"])
@pytest.mark.parametrize(
    "value",
    [
        *(f"{opening}Tq7bKdf" for opening in ("k;", "b,", "[", "~", "kq(", ":", "<", "$", "'", "{")),
        *("lemon tiger window carpet", "Blue_River_Stone", "blue.river.stone", "Käsebrötchen", "подсолнух"),
        *("TopSecret77!", "Berlin12345!", "SecretGarden", "48151623", "sunflower"),
        *("WLAN_2024_KX7", "Sommer2024_me", "Yourcenar1951!", "change4Me!now", "$SOMMER24", "!sommer"),
    ],
)
@pytest.mark.parametrize(
    "form",
    [
        "Password: {}",
        "- **Wi-Fi password:** {}",
        "User: bea, password: {}",
        "Password – {}",
        "The password is {}.",
        "Das Passwort für den Router lautet „{}“.",
        "Password:\n{}",
        "## Password\n\n`{}`",
        "The password is:\n\n```\n{}\n```",
        "DB_PASSWORD={}",
        '"password": "{}",',
        'backup --password "{}" /srv',
    ],
)
def test_a_label_is_believed_whatever_its_value_looks_like(form: str, value: str, line_end: str) -> None:
    assert find_credentials(f"# Setup\n\n{form.format(value)}\n".replace("\n", line_end))


@pytest.mark.parametrize(
    "form",
    [
        "Password: we love the sea",
        "Password: in vino veritas",
        "The password is elephant",
        "user: bob, password: sunflower;",
        "Password: sunflower (ask Bea if it fails)",
        "I changed the password to {} yesterday.",
        "Log in with the password {} and wait.",
        "Use {} as the password.",
        "mysql -u shop -p{} shop",
        "sshpass -p {} ssh nas",
        "docker login -u bea -p {} registry.test",
        "redis-cli -h cache -a {}",
        "curl -u bea:{} https://nas.test",
        "nmcli dev wifi connect Birdhouse password {}",
        "echo 'bea:{}' | sudo chpasswd",
        "CREATE USER bea IDENTIFIED BY '{}';",
        "create user bea identified by '{}';",
        "ALTER ROLE bea WITH PASSWORD '{}';",
        "requirepass {}",
        "<password>{}</password>",
        "define('DB_PASSWORD', '{}');",
        '<add key="Password" value="{}"/>',
        "- name: DB_PASSWORD\n  value: {}",
        "WIFI:T:WPA;S:Birdhouse;P:{};;",
    ],
)
def test_a_label_is_believed_however_it_is_joined(form: str) -> None:
    assert find_credentials(form.format(VALUE))


@pytest.mark.parametrize(
    "text",
    [
        "The password is too short.",
        "My password is ____\xa0____",
        "Password: in the safe",
        "If the password is wrong, the password is cached.",
        "Password: at least twelve characters",
        "Password:\n\n## Next steps",
        "Enter password:\nWelcome to the monitor.",
        "Password: MySuperSecret123!",
        "The default password is nvidia.",
        "MYSQL_USER=nextcloud\nMYSQL_PASSWORD=nextcloud",
        "mysql -u shop -p shop",
        "backup --password $PASSWORD --password-file /etc/backup",
        "sudo passwd ec2-user",
        "  password: string;",
        "password = user_input",
        "var pwd = Vault.Tokens.Generate(Region.East1, host);",
        "postgres://username:password@host/db or postgres://postgres:postgres@localhost/db",
        "DB_PASSWORD=$DB_PASSWORD",
        "password: <your password>",
        "password: '{{ vault_db }}'",
        "password: changeme",
        "Default password: raspberry",
        "Password: ask Bea for it",
        "password = getpass()",
        "connect(password=args.pw)",
        "The password is required.",
        "Secret: butter",
        "password: Credential | None = None",
        f'<img src="https://files.test/plan.png?width=600&amp;token={letters(32)}">',
        "| Password: please ask Bea | Guests |",
        f"![](https://files.apis.test/v0/plan.png?alt=media&token={letters(32)})",
        "| Field | Type |\n|---|---|\n| password | varchar(512) |",
        "/login:user=^USER^&password=^PASS^:failed",
        "- KILN_ROOT_PASSWORD: Sets the secret key",
        r"- Strong password: `^(?=.*[a-z])(?=.*\d).{8,}$`",
        f"![](https://files.test/o/plan?alt=media&token={letters(32)})",
        f"https://files.test/plan.png?width=600&token={letters(32)}",
        f"https://news.test/post?id=7&token={letters(32)}&utm_source=mail",
        f'"NextToken": "{letters(40)}"',
        f"PublicKey = {letters(43)}=",
        "If this machine dies, the key is in the password manager.",
        "The machine asks for a password twice.",
        "With nmcli you need no password prompt.",
        "## Hashing the password - 14:45",
        "3. Resetting your password - overview",
        "- `pwd`: where you are",
        "pwd - print working directory",
        "passwd: files ldap",
        "passwd: the password was updated successfully",
        "bea ALL=(ALL) NOPASSWD:/usr/bin/du,/usr/bin/df2",
        "PWD=/srv/kiln2",
        f"https://news.test/story?id=7&key={letters(32)}&pass_ticket={letters(20)}",
        f"Password: {{SSHA}}{letters(32)}",
        "name:password:UID:GID:home",
        "`/etc/passwd` - accounts",
        "docker run -v `pwd`:/$work image",
        "proxy_pass kilnctl8080;",
        "It hides the element identified by 'selector'.",
        "Password: pi/raspberry",
        "  -W, --password    Always ask for it",
        "adduser --disabled-password kiln-runner",
        "password = TextField(max_length=64)",
        '"key": "ctrl+shift+d",',
        "https://library.test/view?shelfKey=7d1e40b2-93ac-4f65-8b07-c52e96f1a3d8",
        "docker run -e MYSQL_ROOT_PASSWORD=password mysql:5.7",
        "| Field | Type |\n|---|---|\n| password | string |\n| email | string |",
    ],
)
def test_other_values_pass(text: str) -> None:
    assert find_credentials(text) == ()


@pytest.mark.parametrize(
    ("name", "text", "is_found"),
    [
        ("passwords.txt", f"bank bea {VALUE}\n", True),
        ("Passwords.md", "# Mine\n\n- bank: sunflower\n", True),
        ("github-recovery-codes.txt", "4f1c9-77ab2\n0be31-c9d04\n", True),
        ("Passwords.md", "# Passwords\n\nUse a manager, and never the same one twice.\n", False),
        ("hashing-passwords.md", "bcrypt\nPBKDF2\n", False),
        ("parts.txt", f"bank bea {VALUE}\n", False),
    ],
)
def test_a_files_name_is_a_label(name: str, text: str, is_found: bool) -> None:
    assert bool(find_credentials(text, name)) == is_found


def test_the_times_in_a_note_on_tokens_are_no_entries() -> None:
    text = "---\ncreated: 2024-05-24T15:36:51Z\nupdated: 2025-09-16T10:13:52+02:00\n---\n"
    assert not find_credentials(text, "Tokens.md")


@pytest.mark.parametrize(
    "text",
    [
        f"_{TOKEN}_",
        TOKEN.replace("_", "\\_"),
        f"+{TOKEN}",
        f"GITHUB_TOKEN={TOKEN}",
        f"ghs_481516_{letters(36)}.{letters(200)}.{letters(86)}",
        f"AQ.Ab8RN6{letters(44)}",
        f"ATATT3xFfGF0{letters(171)}=0A1B2C3D",
        f'"SecretAccessKey": "{letters(40)}"',
    ],
    ids=lambda text: text[:8],
)
def test_a_known_form_is_found_once_and_is_certain(text: str) -> None:
    assert [found.is_certain for found in find_credentials(text)] == [True]


NOTATIONS = [
    "{name}={value}",
    "export {name}='{value}'",
    "  {name}: {value}  # staging",
    '{{"{name}":"{value}","port":80}}',
    '{{\\"{name}\\": \\"{value}\\"}}',
    "const {name}: string = '{value}';",
    'config["{name}"] = b"{value}"',
    "'{name}' => '{value}',",
    "define('{name}', '{value}');",
    "<{name}>{value}</{name}>",
    '<add key="{name}" value="{value}"/>',
    "<key>{name}</key>\r\n  <string>{value}</string>",
    "- name: {name}\n  value: {value}",
    "{name}: >-\n  {value}",
    "ENV {name} {value}",
    "tool --{name} {value} run",
    "curl 'https://api.test/v1?page=2&{name}={value}'",
    "| {name} | {value} | staging |",
    "{name}\t{value}",
    "- **{name}:** `{value}`",
    "The {name} is {value}.",
]
RANDOM_VALUES = [letters(32), f"{letters(20)}+/{letters(21)}=", random.Random(1).randbytes(16).hex()]


@pytest.mark.parametrize("notation", NOTATIONS)
def test_a_setting_with_a_random_value_is_found_once_in_any_notation(notation: str) -> None:
    names = (
        "MAILER_KEY",
        "SECRET_KEY_BASE",
        "deploy-token-2",
        "smtp.pass",
        "DB_PASSWORD_PROD",
        "HMAC_SECRET",
    )
    for name in names:
        for value in RANDOM_VALUES:
            found = find_credentials(notation.format(name=name, value=value))
            assert [credential.fingerprint for credential in found] == [fingerprint_of(value)], name


@pytest.mark.parametrize(
    "form", ["key: {}", "stripeKey: '{}',", "pass: {}", "Licence key: {}", "KEY {}", "githubToken2={}"]
)
def test_nearly_all_generated_values_look_random(form: str) -> None:
    chance = random.Random(1)
    values = [letters(24, seed) for seed in range(200)] + [chance.randbytes(16).hex() for _ in range(200)]
    assert sum(not find_credentials(form.format(value)) for value in values) <= 8


@pytest.mark.parametrize("notation", NOTATIONS)
def test_public_keys_ids_and_cursors_pass(notation: str) -> None:
    names = ("PUBLIC_KEY", "KEY_ID", "nextPageToken", "partitionKey", "key-fingerprint", "turkey_batch")
    for name in names:
        assert not find_credentials(notation.format(name=name, value=letters(32))), name


@pytest.mark.parametrize(
    "value",
    [
        *("customerAddressLine2", "photos/2024/kiln-07.jpg", "2024-05-01T10:15:00Z", "4815162342108"),
        *(
            f"pk_live_{letters(24)}",
            f"ssh-ed25519 AAAAC3{letters(60)}",
            f"{letters(20)} ...",
            "$MAILER_KEY_2",
        ),
    ],
)
def test_a_weak_label_needs_a_random_value(value: str) -> None:
    assert not find_credentials(f"mailer_key: {value}")


@pytest.mark.parametrize(
    "text",
    [
        f"APP_KEY=base64:{letters(43)}=",
        f"OBJECT_STORAGE_KEY={letters(32)}",
        f"HOST_ADMIN_KEY={letters(32)}",
        f"NEXT_STRIPE_KEY={letters(32)}",
        "password: rsa4711Kx!",
        "password ^Tiger7lily!",
        "UID=sa PWD=/x8Kq2mZr7Lp",
        "DOMINOPASSWD: Tiger7lily",
        "  to bea identified by 'Tiger7lily';",
    ],
)
def test_a_secret_that_resembles_an_exemption_is_found(text: str) -> None:
    assert len(find_credentials(text)) == 1


def test_no_mix_of_labels_and_signs_raises() -> None:
    chance = random.Random(1)
    pieces = ("password", " is ", ":", "=", " to ", "\n", "\xa0", "\u3000", " ", "word", *"_*`'\"(.,|-\t")
    for _ in range(3000):
        text = "password" + "".join(chance.choices(pieces, k=6))
        assert all(1 <= found.line <= text.count("\n") + 1 for found in find_credentials(text) if found.line)


def test_a_value_keeps_its_fingerprint_whatever_stands_around_it() -> None:
    chance = random.Random(1)
    [expected] = find_credentials(WIFI)
    for _ in range(300):
        pieces = (text[chance.randrange(9) : chance.randrange(60)] for text in chance.choices(LABELLED, k=6))
        found = find_credentials(f"{''.join(pieces)}\n{WIFI}\n", "passwords.txt")
        assert expected.fingerprint in {credential.fingerprint for credential in found}


@pytest.mark.parametrize("cell", ["Password: sunflower", "Password: sunflower<br/>Valid until May"])
def test_a_plain_word_is_a_password_at_the_end_of_a_cell_or_of_its_line(cell: str) -> None:
    html = f"<table><tr><td>Access</td><td>For</td></tr><tr><td>{cell}</td><td>Guests</td></tr></table>"
    office_row = etree.fromstring(f"<tr><td><p>{cell}</p></td><td><p>Guests</p></td></tr>")
    [expected] = find_credentials("Password: sunflower")
    for text in html, body_with_rows(html), f"| {cell} | Guests |", *paragraph_texts(office_row):
        assert [found.fingerprint for found in find_credentials(text)] == [expected.fingerprint], text


def test_the_first_column_of_a_mail_may_be_the_label() -> None:
    assert find_credentials(body_with_rows(f"<table><tr><td>User<td>bea<tr><td>Password<td>{VALUE}"))


def test_what_only_says_where_a_secret_is_passes() -> None:
    for source in ("stdin", "env:KILN7", "file:kiln7.txt", "fd:3"):
        assert not find_credentials(f"openssl enc -aes-256-cbc -pass {source} -in a"), source
    assert not find_credentials("[user]\n    signingkey = 7C1D9E40B5A2F638\n")
    assert find_credentials("openssl enc -pass pass:kiln7Glaze -in a")
    assert find_credentials(f"SIGNING_KEY={letters(32)}")
