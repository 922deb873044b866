"""Draws Mermaid diagrams as SVG, because Mermaid itself would need a download: Debian does not package it.

It supports the statements of flowcharts, state and sequence diagrams that the patterns below match.
Any other statement raises ValueError, so that no diagram is drawn incompletely.
"""

import html
import re
import subprocess
import textwrap

FONT = "DejaVu Sans,Verdana,sans-serif"
FILL, STROKE, GROUP_FILL, NOTE_FILL = "#e8eaf6", "#3f51b5", "#fafafa", "#fff8e1"


def render(source):
    lines = [line.strip().removesuffix(";") for line in source.splitlines()]
    header, *statements = [line for line in lines if line and not line.startswith("%%")]
    if match := re.fullmatch(r"(?:flowchart|graph) (TB|TD|BT|LR|RL)", header):
        return Flowchart(statements).svg(match[1].replace("TD", "TB"))
    if header == "stateDiagram-v2":
        return Flowchart([transition_as_edge(statement) for statement in statements]).svg("TB")
    if header == "sequenceDiagram":
        return Sequence(statements).svg()
    raise unsupported(header)


def unsupported(statement):
    return ValueError(f"scripts/site/diagrams.py cannot draw this Mermaid statement: {statement}")


def transition_as_edge(statement):
    """Rewrites a statement of a state diagram for a flowchart."""
    if statement.startswith("direction "):
        return statement
    match = re.fullmatch(r"(\w+|\[\*\])\s*-->\s*(\w+|\[\*\])\s*(?::(.*))?", statement)
    if not match:
        raise unsupported(statement)
    tail = match[1].replace("[*]", "_start((start))")
    head = match[2].replace("[*]", "_end((end))")
    return f"{tail} -->|{match[3] or ''}| {head}"


def label_lines(label):
    return re.split(r"<br\s*/?>", label.strip().strip('"'))


def dot_label(label):
    return '"' + r"\n".join(f" {line} " for line in label_lines(label)).replace('"', r"\"") + '"'


class Flowchart:
    """Translates a flowchart for Graphviz."""

    SUBGRAPH = re.compile(r"subgraph (\w+)\s*(?:\[(.*)\])?")
    NODE = re.compile(r'\s*(\w+)(?:(\[\(|\(\[|\(\(|[\[({])("[^"]*"|[^\])}]*)[\])}]+)?\s*')
    ARROW = re.compile(r"(<?)(-\.-|--|==)([->=]?)\s*(?:\|([^|]*)\|)?")
    SHAPES = {"[": "box", "(": "box", "([": "box", "((": "circle", "[(": "cylinder", "{": "diamond"}
    STYLES = {"--": "solid", "-.-": "dashed", "==": "bold"}

    def __init__(self, statements):
        self.body = []  # statements for Graphviz, other than edges
        self.edges = []  # tail, match of ARROW, head
        self.members = {}  # the nodes of each subgraph
        self.open = []  # the enclosing subgraphs
        self.names = {match[1] for match in map(self.SUBGRAPH.fullmatch, statements) if match}
        for statement in statements:
            if match := self.SUBGRAPH.fullmatch(statement):
                self.body.append(f"subgraph cluster_{match[1]} {{ label={dot_label(match[2] or match[1])}")
                self.members[match[1]] = []
                self.open.append(match[1])
            elif statement == "end" and self.open:
                self.body.append("}")
                self.open.pop()
            elif not statement.startswith("direction "):  # Graphviz has one direction for the whole graph
                self._add_chain(statement)

    def _add_chain(self, statement):
        """Adds a statement such as a --> b & c -.->|label| d."""
        tails, position = self._add_nodes(statement, 0)
        while position < len(statement):
            arrow = self.ARROW.match(statement, position)
            if not arrow:
                raise unsupported(statement)
            heads, position = self._add_nodes(statement, arrow.end())
            self.edges += [(tail, arrow, head) for tail in tails for head in heads]
            tails = heads

    def _add_nodes(self, statement, position):
        node = self.NODE.match(statement, position)
        if not node:
            raise unsupported(statement)
        name, bracket, label = node.groups()
        if name not in self.names:
            attributes = f"[label={dot_label(label)} shape={self.SHAPES[bracket]}]" if bracket else ""
            self.body.append(f'"{name}" {attributes}')
            for subgraph in self.open:
                self.members[subgraph].append(name)
        if not statement.startswith("&", node.end()):
            return [name], node.end()
        others, position = self._add_nodes(statement, node.end() + 1)
        return [name, *others], position

    def _edge(self, tail, arrow, head):
        backward, line, tip, label = arrow.groups()
        direction = "both" if backward else "forward" if tip == ">" else "none"
        attributes = f"dir={direction} style={self.STYLES[line]}"
        if label:
            attributes += f" label={dot_label(label)}"
        # An edge of a subgraph belongs to one of its nodes, and is clipped at the border.
        if self.members.get(tail):
            attributes += f" ltail=cluster_{tail}"
            tail = self.members[tail][-1]
        if self.members.get(head):
            attributes += f" lhead=cluster_{head}"
            head = self.members[head][0]
        return f'"{tail}" -> "{head}" [{attributes}]'

    def svg(self, direction):
        font = f'fontname="{FONT}" fontsize=10'
        dot = [
            "digraph {",
            f'graph [rankdir={direction} compound=true pad=0.1 ranksep=0.35 labeljust=l style=filled fillcolor="{GROUP_FILL}" color=gray {font}]',
            f'node [shape=box style=filled fillcolor="{FILL}" color="{STROKE}" {font}]',
            f'edge [color="#555555" arrowsize=0.7 {font}]',
            *self.body,
            *(self._edge(*edge) for edge in self.edges),
            "}",
        ]
        try:
            result = subprocess.run(["dot", "-Tsvg"], input="\n".join(dot), capture_output=True, encoding="utf-8")
        except FileNotFoundError:
            raise ValueError("a flowchart needs Graphviz: apt-get install graphviz") from None
        if result.returncode != 0:
            raise ValueError(f"dot: {result.stderr.strip()}")
        return result.stdout


class Sequence:
    """Draws a sequence diagram: one column for each participant, and one row for each statement."""

    PARTICIPANT = re.compile(r"(?:participant|actor) (\w+)(?: as (.*))?")
    MESSAGE = re.compile(r"(\w+)\s*(--?)(?:>>|>|x|\))\s*(\w+)\s*:(.*)")
    NOTE = re.compile(r"[Nn]ote over (\w+)(?:\s*,\s*(\w+))?\s*:(.*)")
    CHAR, LINE, GAP = 7, 16, 12  # pixels: a wide character, a line of text, and the space between things
    NARROW_CHARS = 26

    def __init__(self, statements):
        self.titles = {}  # by participant, from left to right
        self.rows = []  # "-", "--" or "note"; two participants; lines of text
        for statement in statements:
            if match := self.PARTICIPANT.fullmatch(statement):
                self.titles[match[1]] = label_lines(match[2] or match[1])
            elif match := self.MESSAGE.fullmatch(statement):
                self._add_row(match[2], match[1], match[3], match[4])
            elif match := self.NOTE.fullmatch(statement):
                self._add_row("note", match[1], match[2] or match[1], match[3])
            else:
                raise unsupported(statement)
        self.shapes = []
        self.left = self.right = 0  # the extent of the shapes

    def _add_row(self, kind, first, second, text):
        for name in (first, second):
            self.titles.setdefault(name, [name])
        lines = label_lines(text)
        if first == second:  # do not cover the neighbors
            lines = [part for line in lines for part in textwrap.wrap(line, self.NARROW_CHARS) or [""]]
        self.rows.append((kind, first, second, lines))

    def _width(self, lines):
        return self.CHAR * max(map(len, lines)) + self.GAP

    def _columns(self):
        """Returns the x of each participant, far enough apart for the titles and the messages."""
        x = {}
        for name, title in self.titles.items():
            least = [x[other] + (self._width(self.titles[other]) + self._width(title)) // 2 + self.GAP for other in x]
            for kind, first, second, lines in self.rows:
                if kind != "note":
                    least += [x[other] + self._width(lines) for other in x if {other, name} == {first, second}]
            x[name] = max(least, default=0)
        return x

    def _label(self, x1, x2, y, lines, fill, stroke):
        """Draws text in a box that spans at least x1 to x2, and returns the box's lower edge."""
        center = (x1 + x2) // 2
        width = max(self._width(lines), abs(x2 - x1) + self.GAP if stroke != "none" else 0)
        height = self.LINE * len(lines) + 6
        self.left = min(self.left, center - width // 2)
        self.right = max(self.right, center + width // 2)
        self.shapes.append(f'<rect x="{center - width // 2}" y="{y}" width="{width}" height="{height}" fill="{fill}" stroke="{stroke}"/>')
        for i, line in enumerate(lines, 1):
            self.shapes.append(f'<text x="{center}" y="{y + self.LINE * i}">{html.escape(line)}</text>')
        return y + height

    def _message(self, x1, x2, y, lines, dashed):
        y = self._label(x1, x2, y, lines, "none", "none")
        path = f"M{x1} {y} H{x2}"
        if x1 == x2:
            path = f"M{x1} {y} h24 v{self.GAP} h-24"
            y += self.GAP
        dashes = "5 3" if dashed else "none"
        self.shapes.append(f'<path d="{path}" fill="none" stroke="#555" stroke-dasharray="{dashes}" marker-end="url(#tip)"/>')
        return y

    def svg(self):
        x = self._columns()
        y = max(self._label(x[name], x[name], self.GAP, title, FILL, STROKE) for name, title in self.titles.items())
        for kind, first, second, lines in self.rows:
            if kind == "note":
                y = self._label(x[first], x[second], y + self.GAP, lines, NOTE_FILL, "#d9c27a")
            else:
                y = self._message(x[first], x[second], y + self.GAP // 2, lines, dashed=kind == "--")
        width, height = self.right - self.left + 2 * self.GAP, y + 2 * self.GAP
        return "\n".join([
            f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}px" height="{height}px" viewBox="{self.left - self.GAP} 0 {width} {height}"'
            f' font-family="{FONT}" font-size="12" text-anchor="middle">',
            '<marker id="tip" markerWidth="8" markerHeight="8" refX="8" refY="4" orient="auto"><path d="M0 0 L8 4 L0 8" fill="#555"/></marker>',
            *(f'<path d="M{column} {self.GAP} V{y + self.GAP}" stroke="#ccc"/>' for column in x.values()),
            *self.shapes,
            "</svg>\n",
        ])
