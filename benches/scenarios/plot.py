"""Draws figures over time as an SVG image, with one panel for each figure."""

COLOURS = ["steelblue", "darkorange", "seagreen", "purple"]
WIDTH, LEFT, PANEL, HEIGHT = 620, 60, 150, 110


def over_time(panels, unit, marks=()):
    """`panels` maps each title to its curves, which map a name to pairs of a time and a figure.
    `unit` is that of the times. `marks` are pairs of a time and a label."""
    curves = [points for panel in panels.values() for points in panel.values()]
    end = max(time for points in curves for time, _ in points)
    height = PANEL * len(panels) + 45
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" width="700" height="{height}" font-size="13" '
             f'font-family="sans-serif"><rect width="700" height="{height}" fill="white"/>']
    for number, (title, panel) in enumerate(panels.items(), 1):
        parts += draw_panel(title, panel, PANEL * number, end)
    for number, (time, label) in enumerate(marks):
        x, y = LEFT + WIDTH * time / end, height - 30 + 12 * (number % 2)
        parts += [f'<path d="M{x:.0f} 40V{y - 10}" stroke="gray" stroke-dasharray="2 4"/>',
                  f'<text x="{x:.0f}" y="{y}" font-size="10" text-anchor="middle">{label}</text>']
    parts.append(f'<text x="680" y="{height - 4}" text-anchor="end">{end:.0f} {unit}</text></svg>\n')
    return "\n".join(parts)


def draw_panel(title, curves, base, end):
    top = max(figure for points in curves.values() for _, figure in points) or 1
    parts = [
        f'<text x="{LEFT}" y="{base - 120}">{title}</text>',
        f'<text x="54" y="{base - 105}" text-anchor="end">{top:.{0 if top >= 10 else 1}f}</text>',
        f'<text x="54" y="{base}" text-anchor="end">0</text>',
        f'<path d="M{LEFT} {base - HEIGHT}v{HEIGHT}h{WIDTH}" fill="none" stroke="gray"/>',
    ]
    for number, (colour, (name, points)) in enumerate(zip(COLOURS, curves.items())):
        line = " ".join(f"{LEFT + WIDTH * time / end:.0f},{base - HEIGHT * figure / top:.0f}"
                        for time, figure in points)
        parts += [f'<polyline points="{line}" fill="none" stroke="{colour}" stroke-width="2"/>',
                  f'<text x="{680 - 80 * number}" y="{base - 120}" text-anchor="end" '
                  f'fill="{colour}">{name}</text>']
    return parts
