"""`raftpi kubernetes keys` makes what is missing, and the production readers accept it."""

import json
from base64 import b64decode, b64encode
from functools import partial

import pytest

from raftpi.cli.main import main
from raftpi.errors import KeyProblem, UsageError
from raftpi.kubernetes.api import Api, ApiError
from raftpi.kubernetes.keys import access_from, update_secrets
from raftpi.kubernetes.names import Names
from raftpi.transport.keys import load_client_key, make_key_pair, read_key, read_trust
from raftpi.transport.rights_file import read_rights
from raftpi.web.tokens import Tokens

NAMES = Names("kv", "default.svc.cluster.local")
ATTIC = {"role": "limited", "read": ['set "points"/\x7f😀'], "write": ["attic/"]}
CLIENTS = {"app": {"role": "ordinary"}, "attic": ATTIC}
TOKENS = {"admin": {"role": "admin"}, "read": {"role": "read"}, "attic": ATTIC}


def run(api, replicas=3, clients=CLIENTS, tokens=TOKENS):
    access, changes = access_from(json.dumps({"clients": clients, "tokens": tokens})), []
    update_secrets(api, NAMES, replicas, access, changes.append)
    return changes


def secret_entries(fake_api):
    """Return all secret keys and tokens that are stored."""
    return {
        (name, entry): text
        for (_, name), secret in fake_api.objects.items()
        for entry, text in secret["data"].items()
        if not entry.endswith(".toml")
    }


def mount(secrets, directory):
    """Write the Secrets as the kubelet does, each into a directory of its name."""
    directory.mkdir()
    for secret in secrets:
        (home := directory / secret["metadata"]["name"]).mkdir()
        for entry, text in secret["data"].items():
            (home / entry).write_bytes(b64decode(text))
            (home / entry).chmod(0o440)
    return directory


@pytest.fixture
def mounted(fake_api, tmp_path):
    names = iter(range(100))
    return lambda: mount(fake_api.objects.values(), tmp_path / str(next(names)))


def check_complete(root, node_count=3):
    trust = read_trust(root / "kv-keys/trusted.toml")
    for ordinal in range(7):
        key = read_key(root / f"kv-keys/node-{ordinal}.key", group_may_read=True)
        assert trust.user_of(key.public) == f"node:{ordinal + 1}"
    assert trust.nodes[1].client == "tcp://kv-1.default.svc.cluster.local:7201"
    admin, app, attic = (
        load_client_key(root / path)
        for path in ("kv-keys/admin.key", "kv-client-app/client.key", "kv-client-attic/client.key")
    )
    assert trust.user_of(admin.pair.public).startswith("admin:")
    assert trust.user_of(app.pair.public) == "ordinary:app"
    assert trust.user_of(attic.pair.public) == ""
    rights = read_rights(root / "kv-keys/rights.toml")[attic.pair.public]
    assert (rights.read, rights.write) == ((ATTIC["read"][0].encode(),), (b"attic/",))
    assert app.trust.nodes == attic.trust.nodes == trust.nodes[:node_count]
    tokens = Tokens(root / "kv-keys/web-tokens.toml", pytest.fail)
    for name, grant in TOKENS.items():
        token = tokens.holder((root / "kv-tokens" / name).read_bytes())
        assert (token.role, list(token.write)) == (grant["role"], grant.get("write", []))


def test_a_second_run_writes_nothing(fake_api, mounted):
    assert len(run(fake_api.client())) == 4
    check_complete(mounted())
    assert run(fake_api.client()) == []


def test_clients_know_the_first_nodes_and_keep_them_for_no_replicas(fake_api, mounted):
    for replicas, node_count in ((0, 7), (5, 5), (0, 5), (2, 3), (1, 3)):
        run(fake_api.client(), replicas)
        check_complete(mounted(), node_count)


@pytest.mark.parametrize("other_run", [False, True], ids=["interrupted", "overtaken"])
@pytest.mark.slow
def test_nothing_stored_is_replaced_whatever_happens_between_two_requests(
    fake_api, mounted, other_run
):
    api, answer = fake_api.client(), fake_api.answer
    for request_count in range(1, 9):
        fake_api.objects.clear()
        fake_api.requests.clear()
        stored = {}

        def disturbed(*request, request_count=request_count, stored=stored):
            if len(fake_api.requests) == request_count:
                fake_api.answer = answer
                stored.update(secret_entries(fake_api))
                if not other_run:
                    return 500, "interrupted"
                run(api)
                assert stored.items() <= secret_entries(fake_api).items()
                stored.update(secret_entries(fake_api))
            return answer(*request)

        fake_api.answer = disturbed
        if not other_run:
            with pytest.raises(ApiError, match="interrupted"):
                run(api)
        run(api)
        assert fake_api.answer == answer
        assert stored.items() <= secret_entries(fake_api).items()
        check_complete(mounted())


def test_what_was_deleted_is_made_anew_and_the_old_one_loses_its_access(fake_api, mounted):
    run(fake_api.client())
    old, before = mounted(), secret_entries(fake_api)
    del fake_api.objects["secrets", "kv-client-app"]
    del fake_api.objects["secrets", "kv-tokens"]["data"]["read"]
    fake_api.objects["secrets", "kv-tokens"]["data"]["attic"] = ""
    fake_api.objects["secrets", "kv-keys"]["metadata"]["annotations"] = {"by": "a person"}
    run(fake_api.client())
    check_complete(new := mounted())
    assert {where for where, _ in before.items() - secret_entries(fake_api).items()} == {
        ("kv-client-app", "client.key"),
        ("kv-tokens", "read"),
        ("kv-tokens", "attic"),
    }
    old_key = load_client_key(old / "kv-client-app/client.key").pair.public
    assert read_trust(new / "kv-keys/trusted.toml").user_of(old_key) == ""
    tokens = Tokens(new / "kv-keys/web-tokens.toml", pytest.fail)
    assert tokens.holder((old / "kv-tokens/read").read_bytes()) is tokens.holder(b"") is None
    assert fake_api.objects["secrets", "kv-keys"]["metadata"]["annotations"] == {"by": "a person"}


def test_access_follows_the_json(fake_api, mounted):
    run(fake_api.client())
    old, own = mounted(), make_key_pair().public
    clients = {"app": None, "attic": {"role": "admin"}, "own": {"role": "ordinary", "public": own}}
    run(fake_api.client(), clients=clients, tokens={"admin": {"role": "read"}})
    new = mounted()
    trust = read_trust(new / "kv-keys/trusted.toml")
    app, attic = (load_client_key(old / f"kv-client-{name}/client.key").pair for name in CLIENTS)
    users = [trust.user_of(public) for public in (app.public, attic.public, own)]
    assert users == ["", "admin:attic", "ordinary:own"]
    assert read_rights(new / "kv-keys/rights.toml") == {}
    assert not (new / "kv-client-own").exists()
    tokens = Tokens(new / "kv-keys/web-tokens.toml", pytest.fail)
    assert tokens.holder((old / "kv-tokens/admin").read_bytes()).role == "read"
    assert tokens.holder((old / "kv-tokens/read").read_bytes()) is None
    assert [path.name for path in (new / "kv-tokens").iterdir()] == ["admin"]


def test_the_owner_is_warned_of_exactly_the_new_keys_and_tokens(fake_api):
    def warnings(**values):
        lines = run(fake_api.client(), **values)
        return [line.partition(". ")[0] for line in lines if line.startswith("warning")]

    assert warnings() == []
    before = secret_entries(fake_api)
    assert warnings(replicas=5, clients={}, tokens=TOKENS | {"read": None}) == []
    assert warnings() == [
        "warning: new keys in the Secret kv-client-app: client.key",
        "warning: new keys in the Secret kv-client-attic: client.key",
        "warning: new tokens in the Secret kv-tokens: read",
    ]
    assert secret_entries(fake_api)["kv-tokens", "read"] != before["kv-tokens", "read"]
    del fake_api.objects["secrets", "kv-client-app"]
    del fake_api.objects["secrets", "kv-keys"]["data"]["node-1.key"]
    assert warnings() == [
        "warning: new keys in the Secret kv-client-app: client.key",
        "warning: new keys in the Secret kv-keys: node-1.key",
    ]


def public_of(root, client):
    return load_client_key(root / f"kv-client-{client}/client.key").pair.public


def has_access(root, public):
    is_trusted = read_trust(root / "kv-keys/trusted.toml").user_of(public) != ""
    return is_trusted or public in read_rights(root / "kv-keys/rights.toml")


@pytest.mark.parametrize("name", CLIENTS)
@pytest.mark.parametrize("has_own_key", [False, True], ids=["removed", "with its own key"])
def test_the_key_of_a_removed_client_is_destroyed(fake_api, mounted, name, has_own_key):
    """So no Job can bring it back, whatever that Job knows of the removal."""
    run(fake_api.client())
    old, before = public_of(mounted(), name), secret_entries(fake_api)
    own = CLIENTS[name] | {"public": make_key_pair().public}
    clients = CLIENTS | {name: own if has_own_key else None}
    said = run(fake_api.client(), clients=clients)
    assert said[0] == f"destroyed the key of a removed client in the Secret kv-client-{name}"
    del before[f"kv-client-{name}", "client.key"]
    assert secret_entries(fake_api) == before
    assert run(fake_api.client(), clients=clients) == []
    run(fake_api.client())
    check_complete(root := mounted())
    assert not has_access(root, old)
    assert run(fake_api.client()) == []


def test_a_key_that_the_job_may_not_destroy_does_not_return(fake_api, mounted):
    """After `helm template`, the Job's Role names only the clients in the values."""
    run(fake_api.client())
    old, answer = public_of(mounted(), "app"), fake_api.answer
    fake_api.answer = lambda method, path, *rest: (
        (403, "forbidden") if path.endswith("kv-client-app") else answer(method, path, *rest)
    )
    for _ in range(2):
        run(fake_api.client(), clients={"attic": ATTIC})
    assert public_of(mounted(), "app") == old
    fake_api.answer = answer
    run(fake_api.client())
    check_complete(root := mounted())
    assert not has_access(root, old)


def test_keys_of_the_owner_are_not_destroyed(fake_api, mounted):
    run(fake_api.client())
    before = secret_entries(fake_api)
    del fake_api.objects["secrets", "kv-client-attic"]["metadata"]["labels"]
    taken_over = {"role": "ordinary", "public": public_of(mounted(), "app")}
    run(fake_api.client(), clients={"app": taken_over})
    assert secret_entries(fake_api) == before


def test_a_damaged_key_is_named_and_stays(fake_api):
    run(fake_api.client())
    fake_api.objects["secrets", "kv-keys"]["data"]["node-2.key"] = b64encode(b"half").decode()
    before = json.dumps(list(fake_api.objects.values()))
    with pytest.raises(KeyProblem, match=r"node-2\.key in the Secret kv-keys is not a valid key"):
        run(fake_api.client(), replicas=5)
    assert json.dumps(list(fake_api.objects.values())) == before


@pytest.mark.parametrize("role", ["ordinary", "limited"])
def test_one_public_key_for_two_clients_is_refused(fake_api, role):
    public = make_key_pair().public
    clients = {"a": {"role": "admin", "public": public}, "b": {"role": role, "public": public}}
    with pytest.raises(KeyProblem, match=r"same public key|also in trusted\.toml"):
        run(fake_api.client(), clients=clients)
    assert fake_api.objects == {}


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("{", "not valid JSON"),
        ("[]", "must be a JSON object"),
        ('{"client": {}}', "did you mean clients"),
        ('{"clients": {"App": {"role": "admin"}}}', "clients.App: the name may have only small"),
        ('{"tokens": {"a/b": {"role": "admin"}}}', "tokens.a/b: the name must be"),
        ('{"clients": {"a": {"role": "read"}}}', "one of admin, ordinary, limited"),
        ('{"tokens": {"a": {}}}', "one of admin, read, limited"),
        ('{"tokens": {"a": {"role": "admin", "write": ["x"]}}}', "only the role limited"),
        ('{"tokens": {"a": {"role": "read", "public": "x"}}}', "public: unknown setting"),
        ('{"clients": {"a": {"role": "admin", "public": "x"}}}', "public must be a public key"),
        ('{"clients": {"a": {"role": "limited", "read": "x"}}}', "clients.a: read must be a list"),
    ],
)
def test_a_mistake_in_the_json_is_named(text, message):
    with pytest.raises(UsageError, match=message):
        access_from(text)


def test_the_command_prints_without_an_api_and_writes_with_one(
    fake_api, mounted, monkeypatch, capsys, tmp_path
):
    monkeypatch.setenv("RAFTPI_KUBERNETES_NAME", NAMES.name)
    monkeypatch.setenv("RAFTPI_KUBERNETES_DOMAIN", NAMES.domain)
    for name, value in fake_api.environment.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setattr(
        "raftpi.cli.commands.kubernetes_keys.Api", partial(Api, account=fake_api.account)
    )
    words = ["kubernetes", "keys", "--access", json.dumps({"clients": CLIENTS, "tokens": TOKENS})]
    assert main([*words, "--replicas=8"]) == 2
    assert main([*words, "--replicas=3", "--print"]) == 0
    check_complete(mount(json.loads(capsys.readouterr().out)["items"], tmp_path / "printed"))
    assert fake_api.requests == []
    assert main([*words, "--replicas=3"]) == 0
    assert "created the Secret kv-keys" in capsys.readouterr().out
    check_complete(mounted())
