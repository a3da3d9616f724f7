"""Checks the advice in the output of every clusterctl that a test waits for.

Each recommended command must parse, and must have the -i of the command that printed it. The test then gets the
output without that -i, so that its expectations need no temporary path.
"""

import functools
import re
import shlex
import subprocess

RECOMMENDED = re.compile(r"'clusterctl ([^'\n]+)'|`clusterctl ([^`\n]+)`|next: clusterctl ([^\n\"\\;\x1b]+)")
WAIVER = re.compile(r"--(?:skip-unreachable|without-data|accept-links|run-hooks)\b")
PRINT_DATA = {"logs", "render", "exec", "run", "watch", "help", "--help", "-h", "completion", "schema", "init",
              "import", "serve"}
PRINT_RECORDS = {"history", "lock", "events", "clients", "show"}


def raw_output(*command):
    with subprocess.Popen(command, env={}, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True) as process:
        return process.stdout.read()


@functools.cache
def parse_error(program, words):
    """An invalid --bwlimit ends a command between parsing and running. A message may name one without its arguments."""
    said = raw_output(program, "--bwlimit", "1", *words)
    return "" if re.search(r"--bwlimit 1:| is required|say what to do|put -- in front|Usage", said) else said


def check_text(program, arguments, text, option):
    for match in RECOMMENDED.finditer(text):
        line = match[match.lastindex].replace('\\"', '"')
        if "--bwlimit" in line or "--help" in line:
            continue
        assert line.startswith(option), f"{shlex.join(arguments)}: its advice lacks {option}: {match[0]}"
        error = parse_error(program, tuple(shlex.split(line.removeprefix(option))))
        assert not error, f"{shlex.join(arguments)}: its advice does not parse: {match[0]}: {error}"


def check_waivers(program, arguments, errors):
    """An error that names an option, and no other command, means an option of the command itself."""
    error = errors.partition("clusterctl: ")[2]
    if {"play", "--", "--bwlimit"} & set(arguments) or RECOMMENDED.search(error):
        return
    for waiver in set(WAIVER.findall(error)) - set(arguments):
        assert "unknown option " + waiver not in parse_error(program, (*arguments, waiver)), \
            f"{shlex.join(arguments)} has no {waiver}: {error}"


def checked(program, arguments, out, err):
    """Returns both outputs without the -i of their advice."""
    arguments = [str(word) for word in arguments]
    inventories = [value for flag, value in zip(arguments, arguments[1:]) if flag == "-i" and value != "inventory"]
    is_own = inventories and "--" not in arguments[:arguments.index("-i")]
    option = f"-i {shlex.quote(inventories[-1])} " if is_own else ""
    has_data, has_records = PRINT_DATA & set(arguments), PRINT_RECORDS & set(arguments)

    def check(text, is_results):
        if isinstance(text, bytes) and not is_results:
            return check(text.decode("latin-1"), False).encode("latin-1")
        if not isinstance(text, str) or (is_results and has_data):
            return text
        if not has_data and not (is_results and text.startswith("{")):
            check_text(program, arguments, text, option)
        if not is_results:
            check_waivers(program, arguments, text)
        before = "(?<=['`])" if is_results and has_records else r'(?<!\(")(?<!\(\\")'
        return re.sub(f"{before}clusterctl {re.escape(option)}", "clusterctl ", text)

    return check(out, True), check(err, False)


def check_all_of(*programs):
    """subprocess.run() also waits with communicate(). The first program parses the advice."""
    communicate = subprocess.Popen.communicate

    def communicate_and_check(process, *args, **options):
        outputs = communicate(process, *args, **options)
        if isinstance(process.args, (list, tuple)) and str(process.args[0]) in programs:
            return checked(programs[0], process.args[1:], *outputs)
        return outputs

    subprocess.Popen.communicate = communicate_and_check
