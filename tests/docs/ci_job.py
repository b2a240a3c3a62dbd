"""Runs a job of docs/guides/ci.md in the current folder: `ci_job.py github|gitlab|jenkins GUIDE ACTION_FOLDER`.

Only `--for 10m` is shortened. The folders ../cache and ../artifacts stand in for GitHub's services."""
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

import yaml

system, guide, action_folder = sys.argv[1:]


def example(heading):
    text = re.search(f"^## {heading}\n.*?^```\\w+\n(.*?)^```", open(guide).read(), re.M | re.S)[1]
    return text.replace("--for 10m", "--for 1s")


def expand(text, context):
    return re.sub(r"\$\{\{ (\S+) }}", lambda match: context[match[1]], text)


def holds(term, context):
    name, operator, value = re.fullmatch(r"(\S+) ([=!]=) '(.*)'", term).groups()
    return (context.get(name, "") == value) == (operator == "==")


def use(action, path, key="", name=""):
    """Does what one of GitHub's actions does, and returns its outputs."""
    entry = pathlib.Path("../cache", key)
    if action == "actions/cache/restore":
        if entry.exists():
            shutil.copytree(entry, path)
            return {"cache-hit": "true"}
    elif action == "actions/cache/save":
        shutil.copytree(path, entry)
    else:
        assert action == "actions/upload-artifact"
        for file in pathlib.Path(path).rglob("*"):
            assert not re.search('[":<>|*?\r\n]', str(file.relative_to(path))), file
        shutil.copytree(path, f"../artifacts/{name}", ignore=shutil.ignore_patterns(".*"))
    return {}


def run_script(script, variables, temporary):
    """Returns the exit status and the outputs of a step."""
    output, path = temporary / "output", temporary / "path"
    output.write_text("")
    path.write_text("")
    env = dict(os.environ, **variables, GITHUB_OUTPUT=output, GITHUB_PATH=path, RUNNER_TEMP=temporary,
               GITHUB_ACTION_PATH=action_folder, GITHUB_STEP_SUMMARY="summary.md")
    status = subprocess.call(["bash", "-eo", "pipefail", "-c", script], env=env)
    os.environ["PATH"] = ":".join(path.read_text().splitlines() + [os.environ["PATH"]])
    return status, dict(line.split("=", 1) for line in output.read_text().splitlines())


def github():
    action = yaml.safe_load(open(f"{action_folder}/action.yml"))
    given = yaml.safe_load(example("GitHub"))["jobs"]["chaos"]["steps"][-1]["with"]
    assert given.keys() <= action["inputs"].keys()
    context = {"github.run_id": "20000000000", "runner.environment": "self-hosted"}  # so no sysctl is changed
    for name, field in action["inputs"].items():
        context[f"inputs.{name}"] = expand(given.get(name, field.get("default")), context)

    temporary, failure = pathlib.Path(tempfile.mkdtemp(dir="..")).resolve(), 0
    for step in action["runs"]["steps"]:
        terms = set(step["if"].split(" && ")) if "if" in step else set()
        if (failure and "always()" not in terms) or not all(holds(term, context) for term in terms - {"always()"}):
            continue
        values = {name: expand(text, context) for name, text in step.get("with", step.get("env", {})).items()}
        if "uses" in step:
            outputs = use(step["uses"].split("@")[0], **values)
        else:
            status, outputs = run_script(step["run"], values, temporary)
            failure = failure or status
        context.update({f"steps.{step['id']}.outputs.{name}": value for name, value in outputs.items()})
    return failure


def gitlab():
    job = yaml.safe_load(example("GitLab"))["chaos"]
    recipe = open(f"{action_folder}/packaging/Containerfile").read()
    entry_point = job["image"].get("entrypoint", yaml.safe_load(re.search("^ENTRYPOINT (.*)", recipe, re.M)[1]))
    status = subprocess.call([*filter(None, entry_point), "sh", "-c", job["script"]])
    assert all(map(os.path.exists, [*job["artifacts"]["paths"], job["artifacts"]["reports"]["junit"]]))
    return status


def jenkins():
    steps = dict(re.findall(r"(sh|junit|artifacts):? '(.*?)'", example("Jenkins")))
    status = subprocess.call(["sh", "-ec", steps["sh"]])
    assert os.path.exists(steps["junit"]) and any(pathlib.Path().glob(steps["artifacts"]))
    return status


sys.exit(globals()[system]())
