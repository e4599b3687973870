#!/usr/bin/env python3
"""Draws docs/console.svg: the real console, on the cluster that incidents.py has staged.

usage: console.py ENDPOINT > docs/console.svg

It needs `quorate` in PATH, and tmux.
"""

import html
import re
import subprocess
import sys
import tempfile
import time

COLUMNS, ROWS = 96, 27
CELL_WIDTH, CELL_HEIGHT, MARGIN = 8.4, 18, 12
BACKGROUND, FOREGROUND = "#1e222a", "#d7dae0"
COLOURS = {1: "#e06c75", 2: "#98c379", 3: "#e5c07b", 6: "#56b6c2"}


def capture(endpoint):
    with tempfile.TemporaryDirectory() as folder:
        def tmux(*words):
            return subprocess.check_output(["tmux", "-u", "-S", f"{folder}/socket", *words], text=True)

        console = f"quorate ui --endpoints {endpoint} --user root:password"
        tmux("new-session", "-d", "-x", str(COLUMNS), "-y", str(ROWS), console)
        try:
            time.sleep(2)
            tmux("send-keys", "4")
            time.sleep(11)
            return tmux("capture-pane", "-e", "-p", "-N")
        finally:
            tmux("kill-server")


def apply(style, codes):
    """Applies the codes of a sequence that selects a graphic rendition."""
    codes = iter(int(code or 0) for code in codes.split(";"))
    for code in codes:
        if code == 0:
            style.clear()
        elif code == 38:
            _, style["colour"] = next(codes), next(codes)
        elif 30 <= code <= 39:
            style["colour"] = code - 30
        else:
            style[code] = True


def draw(screen):
    width, height = COLUMNS * CELL_WIDTH + 2 * MARGIN, ROWS * CELL_HEIGHT + 2 * MARGIN
    yield f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width:.0f} {height}" font-family="monospace" font-size="14">'
    yield f'<rect width="100%" height="100%" rx="6" fill="{BACKGROUND}"/>'
    style = {}
    for row, line in enumerate(screen.splitlines()):
        column, top = 0, MARGIN + row * CELL_HEIGHT
        for codes, text in re.findall(r"\x1b\[([\d;]*)m|([^\x1b]+)", line):
            if not text:
                apply(style, codes)
                continue
            fill = COLOURS.get(style.get("colour"), FOREGROUND)
            if 7 in style:
                left = MARGIN + column * CELL_WIDTH
                yield f'<rect x="{left:.1f}" y="{top}" width="{len(text) * CELL_WIDTH:.1f}" height="{CELL_HEIGHT}" fill="{fill}"/>'
                fill = BACKGROUND
            look = ' font-weight="bold"' * (1 in style) + ' opacity="0.6"' * (2 in style)
            # Each word has its own position, so that the columns stay aligned in any font.
            for word in re.finditer(r"\S+", text):
                left = MARGIN + (column + word.start()) * CELL_WIDTH
                yield f'<text x="{left:.1f}" y="{top + 14}" fill="{fill}"{look}>{html.escape(word[0])}</text>'
            column += len(text)
    yield "</svg>"


if __name__ == "__main__":
    print("\n".join(draw(capture(sys.argv[1]))))
