#!/usr/bin/env python3
"""Checks that the Helm chart and scripts/deploy/kubernetes.yaml create the same objects.

    scripts/packages/chart_test.py CHART [FILE]     writes the objects with other values to FILE

CHART is a folder or an archive. Needs PyYAML, and the command `helm` or the package
helm-python-sdk, which contains Helm. Exits with 2 if something is missing.
"""
from __future__ import annotations

import json
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

try:
    import yaml
except ImportError:
    sys.exit(2)

MANIFEST = Path(__file__).resolve().parent.parent / "deploy/kubernetes.yaml"
# Values that differ from the defaults, to render every line of the templates.
OTHERS = {
    "image": {"repository": "registry.test/waxwing", "tag": "1", "pullSecrets": [{"name": "pull"}]},
    "replicas": 5,
    "cluster": {"name": "test", "secret": "other", "domain": "corp.test"},
    "storage": {"size": "2Gi", "className": "fast"},
    "env": [{"name": "WAXWING_LIMITS_PAYLOAD", "value": "2MiB"}],
    "web": {
        "tlsSecret": "public",
        "proxies": ["10.42.0.0/16", "fd00::/8"],
        "origins": ["https://app.example.com"],
        "service": {"type": "LoadBalancer", "port": 443, "annotations": {"c": "d"}},
    },
    "annotations": {"a": "b"},
    "nodeSelector": {"disk": "ssd"},
    "tolerations": [{"key": "k", "operator": "Exists"}],
}


def render(chart: str, name: str, values: dict[str, Any]) -> str:
    if shutil.which("helm"):
        command = ["helm", "template", name, chart, "--kube-version", "1.30.0", "--values", "-"]
        done = subprocess.run(command, input=json.dumps(values), text=True, stdout=subprocess.PIPE)
        return done.stdout if done.returncode == 0 else sys.exit(1)
    try:
        from helm_python import Chart
    except ImportError:
        sys.exit(2)
    with Chart.load(chart) as loaded:
        rendered = loaded.render(values=values, name=name, namespace="default")
    return "\n---\n".join(text for file, text in rendered.items() if file.endswith(".yaml"))


def objects(text: str) -> dict[str, Any]:
    found = [part for part in yaml.safe_load_all(text) if part]
    return {f"{part['kind']} {part['metadata']['name']}": part for part in found}


def manifest_for_ipv6() -> str:
    """Runs the command in the manifest's comment."""
    (script,) = re.findall(r"^#   sed '(.*)' kubernetes.yaml", MANIFEST.read_text(), re.M)
    return subprocess.check_output(["sed", script, MANIFEST], text=True)


def compare(chart: str, values: dict[str, Any], manifest: str) -> None:
    rendered = objects(render(chart, "waxwing", values))
    container = rendered["StatefulSet waxwing"]["spec"]["template"]["spec"]["containers"][0]
    assert container["image"].startswith("waxwing:"), container["image"]
    container["image"] = "waxwing"
    assert container.pop("imagePullPolicy") == "IfNotPresent"
    expected = objects(manifest)
    assert rendered.keys() == expected.keys(), (rendered.keys(), expected.keys())
    for name, part in expected.items():
        found = json.dumps(rendered[name])
        assert rendered[name] == part, f"{name} with {values} differs from {MANIFEST}:\n{found}"


def web_variables(chart: str, values: dict[str, Any]) -> list[str]:
    nodes = objects(render(chart, "waxwing", values))["StatefulSet waxwing"]
    variables = nodes["spec"]["template"]["spec"]["containers"][0]["env"]
    return [f"{one['name']}={one['value']}" for one in variables if "WEB" in one["name"]]


def check_browsers(chart: str) -> None:
    found = web_variables(chart, OTHERS)
    assert found == [
        "WAXWING_LISTEN_WEB=0.0.0.0:7404",
        "WAXWING_WEB_CERT=/etc/waxwing-web/tls.crt",
        "WAXWING_WEB_KEY=/etc/waxwing-web/tls.key",
        "WAXWING_WEB_ORIGINS=https://app.example.com",
        "WAXWING_WEB_PROXIES=10.42.0.0/16,fd00::/8",
    ], found
    # An installation may configure the port through `env`. Kubernetes refuses a name twice.
    own = ["WAXWING_LISTEN_WEB", "WAXWING_WEB_CERT", "WAXWING_WEB_KEY"]
    for names, expected in [(own, [f"{name}=own" for name in own]), (["WAXWING_CONFIG"], [])]:
        found = web_variables(chart, {"env": [{"name": name, "value": "own"} for name in names]})
        assert found == expected, found


def main() -> None:
    chart, *changed = sys.argv[1:]
    compare(chart, {}, MANIFEST.read_text())
    # Null removes a value, as in an upgrade that reuses the values of an older chart.
    compare(chart, {"web": None, "ipv6": None}, MANIFEST.read_text())
    compare(chart, {"ipv6": True}, manifest_for_ipv6())
    check_browsers(chart)

    text = render(chart, "other", OTHERS)
    nodes = objects(text)["StatefulSet other"]["spec"]
    assert nodes["replicas"] == 5 and nodes["serviceName"] == "other-nodes"
    assert ".svc.corp.test:7400" in text
    assert objects(text)["ConfigMap other-size"]["data"] == {"expect": "5"}
    assert not re.search("waxwing-(nodes|size)", text), "a name does not follow the release"
    assert not re.search(r"(app|secretName): waxwing", text), "a label or the secret is not renamed"
    if changed:
        Path(changed[0]).write_text(text)


if __name__ == "__main__":
    main()
