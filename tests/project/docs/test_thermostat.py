"""examples/thermostat/thermostat.py with values as people type them."""

from types import SimpleNamespace

import pytest

from examples.thermostat import thermostat


def entry(key, text):
    return SimpleNamespace(key=key, text=text, value=text.encode())


def test_a_count_may_have_a_decimal_point():
    assert thermostat.add_step(entry("count", "10.0\n")) == "15"


@pytest.mark.parametrize("key", [thermostat.SET_POINT, thermostat.HEATED_SECONDS])
@pytest.mark.parametrize("text", ["", "21,5", "inf"])
def test_a_wrong_value_is_named_before_the_heater_is_switched(monkeypatch, key, text):
    monkeypatch.setattr(thermostat, "switch", lambda _: pytest.fail("it was switched"))
    with pytest.raises(ValueError, match=key):
        thermostat.step({key: entry(key, text)})
