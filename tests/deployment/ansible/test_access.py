"""What a board gets at each stage of a run, from an inventory and the surveys of the boards."""

import hashlib
import json
import tomllib

import pytest

from installer.rules import access, members, record
from installer.rules.access import Stage
from installer.rules.keys import PUBLIC_KEY
from installer.rules.rights import rights_text
from raftpi.config import removed_file
from raftpi.transport.keys import read_trust
from raftpi.transport.rights_file import parse_rights
from tests.deployment.ansible.paths import load
from tests.deployment.ansible.test_health import node, status

HOSTS = ("pi1", "pi2", "pi3")
# A public key may contain what looks like a template of Ansible.
ANNA = {"name": "anna", "role": "admin", "public": "{{%#abc{%" + "a" * 31}
BERT = {"name": "bert", "role": "ordinary", "public": "b" * 40}
SENSOR = {"name": "attic", "public": "c" * 40, "read": [], "write": ["sensors/"]}
LIMITED = SENSOR | {"role": "limited"}
TOKEN = {"name": "guest", "role": "admin", "sha256": "1" * 64}
TOKENS_TEXT = f'[[token]]\nname = "guest"\nrole = "admin"\nsha256 = "{TOKEN["sha256"]}"\n'


class Variables(dict):
    """Ansible's `hostvars`."""

    def raw_get(self, host):
        return self[host]


def key(kind, host):
    return f"{kind}{host[-1]}" * 20


class Cluster:
    """Three boards that have the client anna. A test edits the `inventory` and the `surveys`."""

    def __init__(self):
        self.inventory = {
            host: {"raftpi_id": int(host[-1]), "raftpi_clients": [ANNA]} for host in HOSTS
        }
        self.tokens_text, self.people, self.keys, self.waiting = "", [], {}, ()
        tables = [
            {name: one[name] for name in access.MEMBER_FIELDS if name in one}
            for one in members.members(HOSTS, self.inventory)
        ]
        self.surveys = {host: self._survey(host, tables) for host in HOSTS}

    def _survey(self, host, tables):
        nodes = [
            {name: one[name] for name in ("id", "name", "client", "status")}
            | {"public": key("n", one["name"])}
            for one in tables
        ]
        own = [{"name": one, "role": "admin", "public": key("c", one)} for one in HOSTS]
        return {
            "settings": {"member": tables},
            "trusted": {"node": nodes, "client": [*own, ANNA]},
            "rights": {"is_by_hand": False, "clients": [], "tokens": [], "origins": []},
            "node_key": key("n", host),
            "client_key": key("c", host),
            "files": {"raftpi.service": "hash"},
            **{name: {} for name in ("paths", "in_force")},
            **{name: [] for name in ("people", "removed", "heard_removals")},
        }

    def wants(self, *clients):
        for variables in self.inventory.values():
            variables["raftpi_clients"] = list(clients)

    def decide(self, rule, stage, *more, host="pi1", leaving=None):
        """Call a rule as the role does, after it has stored the surveys."""
        hostvars = Variables({one: dict(given) for one, given in self.inventory.items()})
        output = status(*(node(int(one[-1])) for one in HOSTS))
        for one, survey in self.surveys.items():
            hostvars[one] |= {
                "raftpi_survey": survey,
                "raftpi_initial_status": {"stdout": output},
                "raftpi_node_public": self.keys.get(one, survey["node_key"]),
                "raftpi_client_public": survey["client_key"],
                "raftpi_awaits_restart": one in self.waiting,
            }
        listed = members.members(self.inventory, self.inventory)
        run = access.Run(
            stage=stage,
            host=host,
            target=host,
            group=list(self.inventory),
            first_hosts=list(self.surveys),
            hosts=list(self.surveys),
            members=listed,
            leaving=next((one for one in listed if one["host"] == leaving), {}),
            doubtful_hosts=[],
            people=self.people,
            has_tokens=bool(self.tokens_text),
            tokens_text=self.tokens_text,
            web_settings={},
            is_insecure=False,
            is_dry=False,
            is_survey_valid=True,
        )
        return rule(hostvars, run, *more)

    def trusted(self, stage, **options):
        return tomllib.loads(self.decide(access.trust_plan, stage, **options)["trusted_text"])


@pytest.fixture
def cluster():
    return Cluster()


def names(tables):
    return [one["name"] for one in tables]


@pytest.mark.parametrize("stage", [Stage.FIRST, Stage.LAST, Stage.PARTIAL])
def test_every_board_gets_the_same_keys_and_the_node_reads_them(cluster, tmp_path, stage):
    (text,) = {cluster.decide(access.trust_plan, stage, host=one)["trusted_text"] for one in HOSTS}
    (tmp_path / "trusted.toml").write_text(text)
    trust = read_trust(tmp_path / "trusted.toml")
    assert [(one.id, one.status) for one in trust.nodes] == [
        (number, f"tcp://pi{number}:7301") for number in (1, 2, 3)
    ]
    assert [one.name for one in trust.clients] == [*HOSTS, "anna"]
    assert trust.clients[-1].public == ANNA["public"]


def test_a_board_that_is_as_wanted_gets_nothing(cluster):
    first = cluster.decide(access.trust_plan, Stage.FIRST)
    assert (len(first["trusted_files"]), first["has_missed_reload"]) == (1, True)
    digest = hashlib.sha256(first["trusted_text"].encode()).hexdigest()
    file = {"hash": digest, "owner": "root:root", "mode": "0644", "is_link": False}
    cluster.surveys["pi1"]["paths"] = {"/etc/raftpi/trusted.toml": file}
    cluster.surveys["pi1"]["in_force"] = {"published": first["digest"]}
    for stage in (Stage.FIRST, Stage.LAST):
        trust, rights = (
            cluster.decide(rule, stage) for rule in (access.trust_plan, access.rights_plan)
        )
        assert trust["trusted_files"] + rights["rights_files"] + rights["token_files"] == []
        assert not trust["compares_members"]
        assert not trust["has_missed_reload"]
    assert cluster.decide(access.trust_plan, Stage.LAST, rights_text([SENSOR]))["has_missed_reload"]


@pytest.mark.parametrize(
    ("stage", "expected"),
    [(Stage.FIRST, ["n2", "x2"]), (Stage.LAST, ["x2"]), (Stage.PARTIAL, ["n2"])],
)
def test_an_old_key_of_a_node_goes_only_in_the_last_stage(cluster, stage, expected):
    cluster.keys, cluster.waiting = {"pi2": key("x", "pi2")}, ["pi2"]
    nodes = cluster.trusted(stage)["node"]
    assert [one["public"][:2] for one in nodes if one["id"] == 2] == expected


@pytest.mark.parametrize(
    ("stage", "waiting", "address"),
    [(Stage.FIRST, ["pi2"], "pi2"), (Stage.FIRST, [], "10.0.0.2"), (Stage.PARTIAL, [], "pi2")],
)
def test_both_files_keep_the_old_address_of_a_board_until_its_restart(
    cluster, stage, waiting, address
):
    cluster.inventory["pi2"]["ansible_host"], cluster.waiting = "10.0.0.2", waiting
    plan = cluster.decide(access.trust_plan, stage)
    for text, table in ((plan["trusted_text"], "node"), (plan["members_text"], "member")):
        assert tomllib.loads(text)[table][1]["client"] == f"tcp://{address}:7201"
    assert plan["compares_members"] == (address != "pi2")


def test_a_partial_run_changes_only_the_clients(cluster):
    del cluster.surveys["pi3"]
    cluster.wants(BERT)
    trusted = cluster.trusted(Stage.PARTIAL)
    assert trusted["node"] == cluster.surveys["pi1"]["trusted"]["node"]
    assert names(trusted["client"]) == [*HOSTS, "bert"]


def test_only_a_removal_drops_a_member(cluster):
    del cluster.surveys["pi3"]
    plan = cluster.decide(access.trust_plan, Stage.REMOVAL, leaving="pi3")
    assert "pi3" not in plan["trusted_text"] + plan["members_text"]
    assert names(tomllib.loads(plan["members_text"])["member"]) == ["pi1", "pi2"]
    del cluster.inventory["pi3"]
    assert names(cluster.trusted(Stage.LAST)["node"]) == list(HOSTS)


@pytest.mark.parametrize(
    ("stage", "off", "is_given"),
    [(Stage.FIRST, "", False), (Stage.LAST, "", True), (Stage.LAST, "pi3", False)],
)
def test_new_rights_need_the_last_stage_and_all_boards(cluster, stage, off, is_given):
    cluster.wants(ANNA, LIMITED)
    cluster.surveys.pop(off, None)
    plan = cluster.decide(access.rights_plan, stage)
    assert plan["withheld"] == ([] if is_given else ["the key attic"])
    assert [one["content"] for one in plan["rights_files"]] == [rights_text([SENSOR])] * is_given
    assert "attic" not in names(cluster.trusted(stage)["client"])


def test_a_key_in_both_files_gets_the_role_of_the_inventory(cluster):
    """The daemon gives the role back only when it reads a rights.toml without this key."""
    survey = cluster.surveys["pi1"]
    survey["rights"] |= {"is_by_hand": True, "clients": [SENSOR | {"public": ANNA["public"]}]}
    survey["paths"] = {"/etc/raftpi/rights.toml": {"hash": "another"}}
    ((first,), (last,)) = (
        cluster.decide(access.rights_plan, stage)["rights_files"]
        for stage in (Stage.FIRST, Stage.LAST)
    )
    assert (parse_rights(first["content"], "rights.toml"), first["absent"]) == ({}, False)
    assert last["absent"]


def test_the_admin_key_of_a_board_never_counts_as_removed(cluster):
    """It was a client before it became a member, so its line has left raftpi_clients."""
    trusted = cluster.surveys["pi1"]["trusted"]
    trusted["node"] = trusted["node"][1:]
    trusted["client"].append(BERT)
    part = {"id": 1, "member_ids": [], "old": {}, "settings": {}}
    check = cluster.decide(access.access_check, Stage.FIRST)
    assert key("c", "pi1") in check["had_access"]
    assert record.record([part | check])["removed"] == [BERT["public"]]


@pytest.mark.parametrize(
    ("clients", "tokens_text", "people", "expected"),
    [
        ([ANNA, BERT], TOKENS_TEXT, ["anna", "lodger", "new"], ([], False)),
        ([ANNA | {"role": "ordinary"}], TOKENS_TEXT, ["anna", "lodger"], ([], True)),
        ([ANNA], "# no tokens", ["anna", "lodger"], ([], True)),
        ([ANNA], TOKENS_TEXT, ["anna"], (["lodger"], True)),
    ],
    ids=["more access", "a lower role", "a token", "a person"],
)
def test_what_takes_access_away(cluster, clients, tokens_text, people, expected):
    survey = cluster.surveys["pi1"]
    survey["people"], survey["rights"]["tokens"] = ["anna", "lodger", "added-by-hand"], [TOKEN]
    cluster.wants(*clients)
    cluster.tokens_text, cluster.people = tokens_text, people
    stored = {"settings": {"1": {"raftpi_people": "anna, lodger, gone"}}}
    plan = cluster.decide(access.removal_plan, Stage.FIRST, stored)
    assert (plan["people"], plan["takes_away"]) == expected


def test_ansible_can_store_each_result(cluster):
    for rule in (access.access_check, access.rights_plan, access.trust_plan):
        result = cluster.decide(rule, "first")
        assert json.loads(json.dumps(result)) == result


def test_the_boards_know_a_public_key_by_the_same_form():
    """The survey and the daemon cannot import the rules."""
    patterns = (PUBLIC_KEY, load("files/survey.py").PUBLIC_KEY, removed_file._ENTRY)
    for text in (chr(number) * 40 for number in range(256)):
        assert len({bool(pattern.fullmatch(text)) for pattern in patterns}) == 1, text


@pytest.mark.parametrize(("stage", "tokens_text"), [(Stage.FIRST, "#"), (Stage.REMOVAL, "")])
def test_a_removal_that_a_board_has_only_heard_is_written_on_all(
    cluster, tmp_path, stage, tokens_text
):
    heard = [removed_file.Heard(3, True, removed_file.removal_digest(TOKEN["sha256"]))]
    (tmp_path / "heard").write_text(removed_file.format_heard(heard))
    found = load("files/survey.py").heard_removals([tmp_path / "missing", tmp_path / "heard"])
    survey = cluster.surveys["pi1"]
    survey["rights"]["tokens"], survey["heard_removals"] = [TOKEN], found
    cluster.tokens_text = tokens_text
    part = {"id": 1, "member_ids": [], "old": {}, "settings": None}
    check = cluster.decide(access.access_check, stage, leaving="pi3")
    assert check["removed"] == record.record([part | check])["removed"] == [TOKEN["sha256"]]


@pytest.mark.parametrize("settings", [None, {"raftpi_chaos": True}])
def test_a_person_leaves_the_copy_also_in_a_run_that_applies_no_settings(settings):
    old = {"settings": {"1": {"raftpi_people": "anna, bob"}}}
    part = {"id": 1, "member_ids": [1], "old": old, "had_access": [], "has_access": []}
    part |= {"settings": settings, "applies_only_messages": True, "people": ["anna", "carol"]}
    assert record.record([part])["settings"] == {"1": {"raftpi_people": ["anna"]}}
