"""Settings, requests and commands."""

import socket
import threading

import pytest

from raftpi.errors import ConfigurationError
from raftpi.notify import delivery
from raftpi.notify.delivery import send_heartbeat, send_message
from raftpi.notify.settings import Settings, read_settings
from tests.support.receiver import receiving, requests


def test_the_text_arrives_unchanged(tmp_path):
    log, text = tmp_path / "log", "küche $(echo 1) 'x\nTitle: y"
    with receiving(log) as url:
        url = url.replace("//", "//a:b%40@") + "/t?p=1"
        settings = Settings(url=url, command=f"cat > {tmp_path}/text", heartbeat_url=url)
        assert send_message(settings, text) == {"url": "", "command": ""}
        assert send_heartbeat(settings) == {"heartbeat_url": ""}
    assert requests(log) == [{"path": "/t?p=1", "body": f"{text}\n", "login": "Basic YTpiQA=="}]
    assert (tmp_path / "text").read_text() == f"{text}\n"
    assert len(requests(log, "GET")) == 1


def test_a_long_text_is_cut_between_characters(tmp_path):
    send_message(Settings(command=f"cat > {tmp_path}/text"), "€" * 5000)
    assert 4000 < len((tmp_path / "text").read_text().encode()) < 4096


def test_failures_are_named_without_the_secret(tmp_path, monkeypatch):
    with receiving(tmp_path / "log") as url:
        assert send_message(Settings(url=f"{url}/429"), "") == {"url": "HTTP status 429"}
        assert "use the final URL" in send_message(Settings(url=f"{url}/301"), "")["url"]
        refused = send_message(Settings(url=f"{url}/400"), "")["url"]
    assert "apprise" in refused
    closed = send_message(Settings(url=url), "")["url"]
    assert (closed, type(closed), type(refused)) == ("Connection refused", delivery.NotSent, str)
    assert send_message(Settings(command="exit 3"), "") == {"command": "exit code 3"}
    monkeypatch.setattr(delivery, "TIMEOUT_S", 0.01)
    assert "not finished" in send_message(Settings(command="sleep 999 | cat"), "")["command"]


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        ("url = SECRET", "not valid TOML"),
        ('url = "http://localhost/SECRET"\ncommand = "cat"', "not both"),
        ('command = " "', "only spaces"),
        ('uri = "SECRET"', "uri is unknown"),
        ('command = ["SECRET"]', "must be text"),
        ('url = "localhost/SECRET"', "must be like"),
        ('url = "http://localhost:SECRET"', "must be like"),
        ('url = "http://anna:SECRET#1@localhost"', "write %23 for #"),
        ('heartbeat_url = "http://localhost/SECRET x"', "must be like"),
    ],
)
def test_a_mistake_is_named_without_the_secret(tmp_path_factory, line, cause):
    path = tmp_path_factory.mktemp("settings") / "notify.toml"
    path.write_text(line)
    with pytest.raises(ConfigurationError, match=cause) as caught:
        read_settings(path)
    assert "SECRET" not in str(caught.value)


def test_a_heartbeat_for_an_unknown_check_has_failed_despite_status_200(tmp_path):
    with receiving(tmp_path / "log") as url:
        results = send_heartbeat(Settings(heartbeat_url=f"{url}/unknown"))
    assert results == {"heartbeat_url": "the server does not know this URL"}


def test_the_time_limit_is_for_the_whole_request(monkeypatch):
    answers = threading.Event()
    monkeypatch.setattr(delivery, "TIMEOUT_S", 0.01)
    monkeypatch.setattr("socket.getaddrinfo", lambda *_: answers.wait() and [])
    assert "no answer" in send_message(Settings(url="http://localhost/"), "")["url"]
    answers.set()


def test_two_silent_addresses_leave_time_for_a_third(tmp_path, monkeypatch):
    limits_s, connect = [], socket.create_connection
    with receiving(tmp_path / "log") as url:
        monkeypatch.setattr(
            socket, "create_connection", lambda *a: limits_s.append(a[1]) or connect(*a)
        )
        assert send_message(Settings(url=url), "") == {"url": ""}
    assert 3 * limits_s[0] < delivery.TIMEOUT_S
