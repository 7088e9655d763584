"""The demo's screen, made with Textual: a panel for each node, events, answers, a prompt and keys.

`DemoScreen` is the application, and `ShowScreen` that of `raftpi show`. The rest are their widgets.
"""

from collections import deque
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from dataclasses import dataclass
from typing import ClassVar

from rich.text import Text
from textual.app import App, ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Container, Horizontal, VerticalScroll
from textual.events import Event, Key, Paste, Resize
from textual.message import Message
from textual.timer import Timer
from textual.widgets import Input, Static

from raftpi.demo.control import DemoSession
from raftpi.demo.monitor import UPDATE_S
from raftpi.demo.services import service_lines
from raftpi.demo.show_session import ShowSession
from raftpi.demo.text import (
    SHORT_HELP,
    Action,
    Command,
    Control,
    NodeDisplay,
    begins_command,
    long_lines,
    short_lines,
)
from raftpi.errors import UsageError
from raftpi.health.status_led import Rgb, describe, glyph
from raftpi.one_board.report.location_texts import Group, card_groups, notes_beside_cards
from raftpi.one_board.report.locations import RUNNING_STATES

# --- Widgets ---

MAX_HISTORY = 100
MAX_EXCHANGES = 50
# A command is shown as pending only if its answer takes longer than this.
_PENDING_AFTER_US = 250_000
# The colour of an answer, by its first character.
_STYLES = {"✓": "green", "✗": "red", "?": "yellow", "⏳": "yellow"}


class Prompt(Input):
    """The line for commands. Enter posts `LineEntered`, and up and down recall old lines."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("up", "recall(-1)", show=False),
        Binding("down", "recall(1)", show=False),
    ]

    class LineEntered(Message):
        """The user pressed Enter; `text` may be empty."""

        def __init__(self, text: str) -> None:
            super().__init__()
            self.text = text

    def __init__(self) -> None:
        super().__init__(id="prompt")
        # Otherwise the first key would replace a text that is already there, such as "drill ".
        self.select_on_focus = False
        self._history: list[str] = []
        self._history_index = 0

    async def key_enter(self, event: Key) -> None:
        """Submit the line at once. A binding would do so only after the keys that follow."""
        event.stop()
        await self.action_submit()

    async def action_submit(self) -> None:
        """Post the line and clear the prompt."""
        line, self.value = self.value.strip(), ""
        if line:
            self._history = [*self._history[-MAX_HISTORY + 1 :], line]
        self._history_index = len(self._history)
        self.post_message(self.LineEntered(line))

    def action_recall(self, by: int) -> None:
        """Replace the text by the previous line (-1) or the next one (1)."""
        if not self._history:
            return
        self._history_index = min(max(self._history_index + by, 0), len(self._history))
        later = self._history[self._history_index :]
        self.value = later[0] if later else ""
        self.cursor_position = len(self.value)


class AutoHeightText(Static):
    """A text for the style `height: auto`."""

    def show(self, text: Text) -> None:
        """Replace the text, and let its height be computed again."""
        self.update(text)
        # If a layout falls between two quick updates, Textual 8 keeps the height of the first and
        # hides the last lines. Any change of the styles, also an empty one, ends that caching.
        self.styles.merge_rules({})


class TailText(VerticalScroll, can_focus=False):
    """A long text that is always scrolled to its end."""

    DEFAULT_CSS = """
    TailText { height: 1fr; scrollbar-size-vertical: 1; }
    TailText > Static { height: auto; }
    """

    def __init__(self, *, id: str) -> None:
        super().__init__(id=id)
        self._body = AutoHeightText("", markup=False)

    def compose(self) -> ComposeResult:
        yield self._body

    def show(self, text: Text) -> None:
        """Replace the text."""
        self._body.show(text)
        self.call_after_refresh(self.scroll_end, animate=False)

    def on_resize(self, _event: Resize) -> None:
        self.call_after_refresh(self.scroll_end, animate=False)


@dataclass(slots=True, kw_only=True)
class _Exchange:
    """A command with its answer. `answer` is None as soon as `text` is final."""

    line: str
    answer: Future[str] | None
    start_us: int
    text: str = ""


class AnswerList(TailText):
    """The last commands with their answers, the newest at the bottom."""

    def __init__(self) -> None:
        super().__init__(id="answers")
        self._exchanges: list[_Exchange] = []

    def add_pending(self, line: str, answer: "Future[str]", now_us: int) -> None:
        """Add a command that has no answer yet."""
        self._add(_Exchange(line=line, answer=answer, start_us=now_us))

    def add_answered(self, line: str, text: str) -> None:
        """Add a command with its answer."""
        self._add(_Exchange(line=line, answer=None, start_us=0, text=text))

    def refresh_answers(self, pending: str, now_us: int) -> None:
        """Show new answers, and the text `pending` for commands that have waited for a while."""
        has_changed = False
        for exchange in self._exchanges:
            if exchange.answer is None:
                continue
            text = exchange.text
            if exchange.answer.done():
                text = "" if exchange.answer.cancelled() else exchange.answer.result()
                exchange.answer = None
            elif now_us - exchange.start_us >= _PENDING_AFTER_US:
                text = pending
            has_changed = has_changed or text != exchange.text
            exchange.text = text
        if has_changed:
            self._draw()

    def _add(self, exchange: _Exchange) -> None:
        self._exchanges = [*self._exchanges[-MAX_EXCHANGES + 1 :], exchange]
        self._draw()

    def _draw(self) -> None:
        text = Text(overflow="fold")
        for exchange in self._exchanges:
            if text:
                text.append("\n")
            text.append(f"> {exchange.line}", style="bold")
            if exchange.text:
                text.append("\n")
                text.append(exchange.text, style=_STYLES.get(exchange.text[0], ""))
        self.show(text)


# --- Layout and colours ---

# A large panel with its border. It has room for "term 12   commit 1048", and for two peers.
LARGE_COLUMNS = 25
LARGE_LINES = 8
SMALL_COLUMNS = 34
SMALL_LINES = 2
SMALLEST_LINES = 1
# Title, prompt and keys, and at least eight lines for events and answers.
_OTHER_LINES = 3 + 8


@dataclass(frozen=True, slots=True, kw_only=True)
class PanelLayout:
    """The number of panels in a row, and the height of each panel."""

    columns: int
    panel_lines: int

    def height_lines(self, node_count: int) -> int:
        """Return the height of all panels together."""
        return -(-node_count // self.columns) * self.panel_lines


def panel_layout(width: int, height: int, node_count: int, service_count: int = 0) -> PanelLayout:
    """Return the layout with the largest panels that leaves enough lines for the other widgets.

    With services, a large panel gets a line for their caption and one for each, as far as they fit.
    """
    columns = max(1, min(node_count, width // LARGE_COLUMNS))
    rows = -(-node_count // columns)
    # Distribute the panels evenly: five as three and two, not as four and one.
    columns = -(-node_count // rows)
    room_lines = (height - _OTHER_LINES) // rows
    least_lines = LARGE_LINES
    wanted_lines = LARGE_LINES
    if service_count:
        least_lines += 2
        wanted_lines += 1 + service_count
    if width >= LARGE_COLUMNS and least_lines <= room_lines:
        return PanelLayout(columns=columns, panel_lines=min(wanted_lines, room_lines))
    columns = max(1, min(node_count, width // SMALL_COLUMNS))
    if service_count and node_count + _OTHER_LINES <= height:
        columns = 1  # the services need the whole width
    small = PanelLayout(columns=columns, panel_lines=SMALL_LINES)
    if small.height_lines(node_count) + _OTHER_LINES <= height:
        return small
    return PanelLayout(columns=columns, panel_lines=SMALLEST_LINES)


_COMMAND_KEYS = (
    "1-9 node",
    "k kill",
    "r restart",
    "h heal",
    "p partition",
    "s slow",
    "g rogue",
    "d drill",
    "a restart all",
    "/ prompt",
    "q quit",
)
_PROMPT_KEYS = ("SET k v", "GET k", "DEL k", "CAS k old new", "LIST p", "Enter run", "Esc keys")


def key_lines(width: int, *, in_prompt: bool) -> list[str]:
    """Return the explanation of the keys, in lines of at most `width` characters."""
    lines = [""]
    for item in _PROMPT_KEYS if in_prompt else _COMMAND_KEYS:
        joined = f"{lines[-1]}  {item}" if lines[-1] else item
        if len(joined) <= width:
            lines[-1] = joined
        else:
            lines.append(item)
    return lines


# On a screen, pure blue is too dark and pure green too bright. So each part of the LED also has a
# little of the other two colours.
_RED = (255, 45, 40)
_GREEN = (10, 205, 75)
_BLUE = (45, 95, 255)
_OFF = (44, 44, 48)


def screen_color(rgb: Rgb) -> str:
    """Return the colour of the LED as `#rrggbb`; dark grey if it is off."""
    channels = []
    for red, green, blue, off in zip(_RED, _GREEN, _BLUE, _OFF, strict=True):
        light = rgb[0] * red + rgb[1] * green + rgb[2] * blue
        channels.append(min(255, max(off, round(light))))
    return "#{:02x}{:02x}{:02x}".format(*channels)


def text_color(rgb: Rgb) -> str:
    """Return black or white, whichever can be read better on the colour of the LED."""
    luminance = 0.3 * rgb[0] + 0.6 * rgb[1] + 0.1 * rgb[2]
    return "#000000" if luminance > 0.5 else "#ffffff"


class NodePanel(Static):
    """The panel of one node, with its LED. It is drawn again only when something has changed."""

    DEFAULT_CSS = """
    NodePanel { border: round $surface-lighten-3; padding: 0 1; }
    NodePanel.selected { border: heavy $accent; }
    NodePanel.small { border: none; padding: 0; }
    """

    def __init__(self, node_id: int, name: str) -> None:
        super().__init__(id=f"node-{node_id}", markup=False)
        self.node_id = node_id
        self.border_title = f"{node_id} {name}"
        self._lines = LARGE_LINES
        self._drawn: object = None

    def select(self, selected: bool) -> None:
        """Mark this node as the one that the keys refer to, or remove the mark."""
        self.set_class(selected, "selected")
        self._drawn = None

    def set_height(self, lines: int) -> None:
        """Set the height. Small panels have no border."""
        self._lines = lines
        self.styles.height = lines
        self.set_class(lines < LARGE_LINES, "small")
        self._drawn = None

    def show(self, node: NodeDisplay, rgb: Rgb, services: Sequence[Group]) -> None:
        """Draw the node and its services if anything has changed."""
        shown = (node, rgb, services, self.content_size.width)
        if shown == self._drawn:
            return
        self._drawn = shown
        draw = self._large if self._lines >= LARGE_LINES else self._small
        self.update(draw(node, rgb, services))

    def _large(self, node: NodeDisplay, rgb: Rgb, services: Sequence[Group]) -> Text:
        led = f"{text_color(rgb)} on {screen_color(rgb)}"
        text = Text(no_wrap=True, overflow="ellipsis")
        text.append("     ", style=led).append(" ")
        text.append(node.role, style="bold").append("\n")
        text.append(f"  {glyph(node.led)}  ", style=led).append(" ")
        text.append(describe(node.led), style="dim").append("\n")
        style = "" if node.online else "dim"
        lines = long_lines(node)
        for line in lines[:-1]:
            text.append(line, style=style).append("\n")
        text.append(lines[-1], style="bold yellow")
        for line in service_lines(services, self.content_size.width, self._lines - LARGE_LINES):
            text.append(f"\n{line}", style=_service_style(services))
        return text

    def _small(self, node: NodeDisplay, rgb: Rgb, services: Sequence[Group]) -> Text:
        is_selected = self.has_class("selected")
        first, second = short_lines(node)
        text = Text(no_wrap=True, overflow="ellipsis")
        text.append("▶" if is_selected else " ", style="bold")
        text.append(f"{node.id}", style="bold reverse" if is_selected else "bold")
        text.append(" ")
        text.append(f" {glyph(node.led)} ", style=f"{text_color(rgb)} on {screen_color(rgb)}")
        text.append(f" {node.name} {node.role}", style="bold")
        for line in service_lines(services, self.content_size.width - len(text) - 1, 1):
            text.append(f" {line}", style=_service_style(services))
        text.append(f" {first}")
        if self._lines > SMALLEST_LINES:
            text.append(f"\n   {second}", style="dim")
        return text


def _service_style(services: Sequence[Group]) -> str:
    is_running = all(group.state in RUNNING_STATES for group in services)
    return "bold cyan" if is_running else "bold yellow"


# --- The application ---

MAX_SHOWN_EVENTS = 300
# On a narrower terminal, the answers are below the events.
_SIDE_BY_SIDE_COLUMNS = 76
# These keys are also the first letters of commands: "s" slows a node, but "set" must not. So they
# wait this long for a second letter.
SECOND_LETTER_S = 0.4
_LETTER_ACTIONS = {
    "k": Action.KILL,
    "r": Action.RESTART,
    "p": Action.PARTITION,
    "h": Action.HEAL,
    "s": Action.SLOW,
    "g": Action.ROGUE,
    "d": Action.DRILL,
}


class ClusterScreen(App[None]):
    """The title, the nodes and their events. A subclass adds the widgets `below` and `keys`."""

    AUTO_FOCUS = None
    ENABLE_COMMAND_PALETTE = False
    CSS = """
    Screen { layout: vertical; }
    #title { height: 1; padding: 0 1; background: $primary-darken-2; color: $text; }
    #nodes { layout: grid; grid-gutter: 0; height: auto; }
    #notes { height: auto; max-height: 3; padding: 0 1; color: yellow; }
    #below { height: 1fr; layout: horizontal; }
    #below.stacked { layout: vertical; }
    #events, #answers { border-top: solid $surface-lighten-3; padding: 0 1; height: 1fr;
                        width: 1fr; background: $background; scrollbar-size-vertical: 1; }
    #prompt { border: none; height: 1; padding: 0 1; background: $surface; }
    #prompt:focus { background: $primary-darken-3; }
    #keys { height: auto; max-height: 3; padding: 0 1; background: $surface; color: $text-muted; }
    """
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("q", "quit", show=False),
        Binding("ctrl+c,ctrl+q", "quit", show=False, priority=True),
    ]

    def __init__(self, session: DemoSession | ShowSession, hint: str = "") -> None:
        super().__init__()
        self._shown = session
        self._hint = hint
        self._panels = {i: NodePanel(i, name) for i, name in session.names.items()}
        # Kept in attributes, because the last update may come after they were removed from the
        # screen, when a query would not find them.
        self._title = Static("", id="title", markup=False)
        self._notes = AutoHeightText("", id="notes", markup=False)
        self._notes.display = False
        self._notes_text = ""
        self._service_count = 0
        self._events = TailText(id="events")
        self._event_lines: deque[str] = deque(maxlen=MAX_SHOWN_EVENTS)
        self._event_count = 0
        self._width = 80

    def compose(self) -> ComposeResult:
        yield self._title
        with Container(id="nodes"):
            yield from self._panels.values()
        yield self._notes

    def on_mount(self) -> None:
        self._events.border_title = "events"
        self._apply_layout(self.size.width, self.size.height)
        self.set_interval(UPDATE_S, self._show_changes)

    def on_resize(self, event: Resize) -> None:
        self._apply_layout(event.size.width, event.size.height)

    def _show_changes(self) -> None:
        if self._shown.is_over():
            self.exit()
            return
        self._show_own_changes()
        monitor = self._shown.monitor
        self._show_panels()
        events, self._event_count = monitor.events_since(self._event_count)
        if events:
            self._event_lines.extend(event.line() for event in events)
            self._events.show(Text("\n".join(self._event_lines), overflow="fold"))
        title = f"{self.TITLE} · {self._shown.headline()}"
        if self._hint and len(title) + len(self._hint) + 6 <= self.size.width:
            title += f" · {self._hint}"
        self._title.update(Text(title, no_wrap=True))

    def _show_panels(self) -> None:
        monitor = self._shown.monitor
        locations = self._shown.services.locations
        # The panels only grow, so that a job does not move the screen twice at each run.
        if len(locations) > self._service_count and self.is_running:
            self._service_count = len(locations)
            self._apply_layout(self.size.width, self.size.height)
        for display in monitor.displays():
            services = card_groups(locations, display.name)
            self._panels[display.id].show(display, monitor.rgb(display.id), services)
        notes = " ".join(notes_beside_cards(locations, list(self._shown.names.values())))
        if notes != self._notes_text:
            self._notes_text = notes
            self._notes.show(Text(notes))
            self._notes.display = bool(notes)

    def _apply_layout(self, width: int, height: int) -> None:
        layout = panel_layout(width, height, len(self._panels), self._service_count)
        nodes = self.query_one("#nodes")
        nodes.styles.grid_size_columns = layout.columns
        nodes.styles.grid_rows = str(layout.panel_lines)
        nodes.styles.height = layout.height_lines(len(self._panels))
        for panel in self._panels.values():
            panel.set_height(layout.panel_lines)
        self.query_one("#below").set_class(width < _SIDE_BY_SIDE_COLUMNS, "stacked")
        self._width = width
        self._show_keys()

    def _show_own_changes(self) -> None:
        """Update the widgets that a subclass has added."""

    def _show_keys(self) -> None:
        """Explain the keys again, if that depends on the width or the focus."""


class ShowScreen(ClusterScreen):
    """Shows a running cluster, and what was seen. It has no key that changes the cluster."""

    TITLE = "raftpi show"
    CSS = (
        ClusterScreen.CSS
        + """
    NodePanel, TailText { border-title-color: $text; border-title-style: bold; }
    #answers { width: 4fr; }
    #events { width: 3fr; color: $text-muted; }
    """
    )

    def __init__(self, session: ShowSession, dashboard: str | None = None) -> None:
        """`dashboard` is a line with the dashboard's link, or with why there is none."""
        super().__init__(session)
        self._dashboard = dashboard
        self._session = session
        self._seen = TailText(id="answers")
        self._seen.border_title = "what was seen"
        self._seen_lines: deque[Text] = deque(maxlen=MAX_SHOWN_EVENTS)

    def compose(self) -> ComposeResult:
        yield from super().compose()
        with Horizontal(id="below"):
            yield self._seen
            yield self._events
        lines = ["Pull any cable, or switch a board off.  q quit"]
        if self._dashboard is not None:
            lines.append(self._dashboard)
        yield Static("\n".join(lines), id="keys", markup=False)

    def _show_own_changes(self) -> None:
        if lines := self._session.update():
            for old in self._seen_lines:
                old.style = "dim"
            self._seen_lines.append(Text("\n".join(lines), style="bold"))
            self._seen.show(Text("\n\n").join(self._seen_lines))


class DemoScreen(ClusterScreen):
    """Shows the session and runs its actions by keys. Ends when the session is over."""

    TITLE = "raftpi demo"
    BINDINGS: ClassVar[list[BindingType]] = [
        *[Binding(str(n), f"select({n})", show=False) for n in range(1, 10)],
        Binding("a", "restart_all", show=False),
        # With priority, these take effect before the next key is handled. Otherwise, the first
        # letters of a pasted line would run actions. `check_action` says when they are valid.
        Binding("slash,enter,colon", "prompt", show=False, priority=True),
        Binding("escape", "leave_prompt", show=False, priority=True),
        Binding("left", "step(-1)", show=False),
        Binding("right", "step(1)", show=False),
    ]

    def __init__(self, session: DemoSession, clock_us: Callable[[], int], hint: str = "") -> None:
        """`hint` is shown in the title: the dashboard's URL, or the directory of the cluster."""
        super().__init__(session, hint)
        self._session = session
        self._clock_us = clock_us
        self._selected = min(session.names)
        self._answers = AnswerList()
        self._waiting_letters = ""
        self._letter_timer: Timer | None = None

    def compose(self) -> ComposeResult:
        yield from super().compose()
        with Horizontal(id="below"):
            yield self._events
            yield self._answers
        yield Prompt()
        yield AutoHeightText("", id="keys", markup=False)

    def on_mount(self) -> None:
        self._answers.border_title = "answers"
        self._select(self._selected)

    def _show_own_changes(self) -> None:
        self._answers.refresh_answers(self._session.pending_text(), self._clock_us())

    def _show_keys(self) -> None:
        if not self.is_running:  # a change of focus can arrive while the screen closes
            return
        # Outside the prompt, the first letter of a slowly typed command would act as a key.
        first = "press Enter, then " if self.focused is None else ""
        self.query_one(Prompt).placeholder = f"{first}type a command, such as: SET temperature 72.5"
        lines = key_lines(max(20, self._width - 2), in_prompt=self.focused is not None)
        self.query_one("#keys", AutoHeightText).show(Text("\n".join(lines), no_wrap=True))

    # --- Keys ---

    async def on_event(self, event: Event) -> None:
        """Let a command that is typed or pasted outside the prompt open it."""
        # Here, because a handler of keys would run only after the keys that follow.
        if isinstance(event, Key | Paste) and not event.is_forwarded and self.focused is None:
            if isinstance(event, Paste):
                self._run_waiting_letters()
                if self.focused is None:
                    self._open_prompt("")
            elif self._take_letter(event.character or ""):
                return
        await super().on_event(event)

    def _take_letter(self, character: str) -> bool:
        """Handle a key outside the prompt. Return False to leave it to the prompt or a binding."""
        begun = self._waiting_letters + character
        if self._waiting_letters and character and begins_command(begun):
            if begun == "dr":  # "drill", or the key d and a drill such as "rogue"
                self._wait_with(begun)
            else:
                self._wait_with("")
                self._open_prompt(begun)
            return True
        self._run_waiting_letters()
        is_bound = character in self.active_bindings
        if self.focused is not None or not character.isalpha() or is_bound:
            return False
        if character in _LETTER_ACTIONS:
            self._wait_with(character)
        else:
            self._open_prompt(character)
        return True

    def _wait_with(self, letters: str) -> None:
        """Let these letters wait for the next one, instead of those that wait now."""
        if self._letter_timer is not None:
            self._letter_timer.stop()
        self._waiting_letters = letters
        if letters:
            self._letter_timer = self.set_timer(SECOND_LETTER_S, self._run_waiting_letters)

    def _run_waiting_letters(self) -> None:
        letters = self._waiting_letters
        self._wait_with("")
        action = _LETTER_ACTIONS.get(letters[:1])
        if action is Action.DRILL:
            self._open_prompt(f"drill {letters[1:]}")  # the user adds the name of the drill
        elif action is not None:
            self._run_action(Control(action=action, node=self._selected))

    def action_select(self, node_id: int) -> None:
        """Select the node that the keys refer to."""
        if node_id in self._panels:
            self._select(node_id)

    def action_step(self, by: int) -> None:
        """Select the previous node (-1) or the next one (1)."""
        ids = list(self._panels)
        self._select(ids[(ids.index(self._selected) + by) % len(ids)])

    def action_restart_all(self) -> None:
        """Kill all nodes at once and start them again."""
        self._run_action(Control(action=Action.RESTART))

    def _open_prompt(self, text: str) -> None:
        prompt = self.query_one(Prompt)
        prompt.value = text
        prompt.cursor_position = len(prompt.value)
        self.set_focus(prompt)

    def action_prompt(self) -> None:
        """Open the prompt."""
        # `Widget.focus` would take effect only after the next keys.
        self.set_focus(self.query_one(Prompt))

    def action_leave_prompt(self) -> None:
        """Leave the prompt. Its text stays."""
        self.set_focus(None)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Return whether a key is valid: "/" opens the prompt only outside it, Esc leaves it."""
        if action == "prompt":
            return self.focused is None
        if action == "leave_prompt":
            return self.focused is not None
        return super().check_action(action, parameters)

    def on_descendant_focus(self) -> None:
        self._show_keys()

    def on_descendant_blur(self) -> None:
        self._show_keys()

    def _select(self, node_id: int) -> None:
        self._selected = node_id
        for panel in self._panels.values():
            panel.select(panel.node_id == node_id)

    # --- Commands ---

    def on_prompt_line_entered(self, message: Prompt.LineEntered) -> None:
        """Run the line. The prompt stays open, unless the line was empty."""
        if not message.text:
            self.action_leave_prompt()
            return
        try:
            command = self._session.parse(message.text)
        except UsageError as error:
            self._answers.add_answered(message.text, f"✗ {error}")
            return
        if command is not None:
            self._run_line(message.text, command)

    def _run_line(self, line: str, command: Command) -> None:
        if not isinstance(command, Control):
            answer = self._session.run_command(command)
            self._answers.add_pending(line, answer, self._clock_us())
        elif command.action is Action.QUIT:
            self.exit()
        elif command.action is Action.HELP:
            self._answers.add_answered(line, SHORT_HELP)
        else:
            self._run_action(command, line)

    def _run_action(self, control: Control, line: str = "") -> None:
        target = self._session.names.get(control.node, "all" if control.node == 0 else "")
        line = line or f"{control.action.value} {target}"
        self._answers.add_pending(line, self._session.run_action(control), self._clock_us())
