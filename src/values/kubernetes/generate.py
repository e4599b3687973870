"""Prints fields.txt: the numbers, names and types of the fields in Kubernetes' stable APIs.

Usage: python3 generate.py API APIMACHINERY > fields.txt

The arguments are the directories of the Go modules k8s.io/api and k8s.io/apimachinery
(`go mod download -json MODULE@VERSION` prints them). The table is from version 0.34.1.
"""
import re
import sys
from pathlib import Path

api, machinery = map(Path, sys.argv[1:])
for folder in [machinery / "pkg/apis/meta/v1", *sorted(api.glob("*/v[0-9]"))]:
    package = ".".join(folder.parts[-2:])
    go = "".join(file.read_text() for file in sorted(folder.glob("*.go")))
    structs = dict(re.findall(r"^type (\w+) struct \{\n(.*?)^\}", go, re.M | re.S))
    proto = (folder / "generated.proto").read_text()
    for message, body in re.findall(r"^message (\w+) \{\n(.*?)^\}", proto, re.M | re.S):
        fields = []
        for label, kind, name, number in re.findall(r"^  (optional |repeated |map<string, )([\w.]+)>? (\w+) = (\d+)", body, re.M):
            if "." in kind:
                kind = ".".join(kind.split(".")[-3:])
            elif kind[0].isupper():
                kind = f"{package}.{kind}"
            shape = {"o": "one", "r": "list", "m": "map"}[label[0]]
            for line in structs.get(message, "").splitlines():
                tag = re.match(r'\t([^/`]*)`.*json:"([^",]*)([^"]*)"', line)
                if tag and re.search(rf'protobuf:"\w+,{number}[,"]', line):
                    name = tag[2]
                    if shape == "one" and "omitempty" in tag[3] and "*" not in tag[1]:
                        shape = "nonzero"
            fields.append(f"{number}:{name}:{shape}:{kind}")
        print(f"{package}.{message}", *fields)
