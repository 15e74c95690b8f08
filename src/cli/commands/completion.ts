import { EXIT, shellQuoted, wrongUsage } from "../../terminal/index.ts";
import { type CliCommand, defineCommand } from "../cli-command.ts";
import { optionsOf } from "../parse-arguments.ts";

/** @param commands - a function, because the list includes this command */
export function completionFor(commands: () => readonly CliCommand[]): CliCommand {
  return defineCommand({
    name: "completion",
    parameters: "SHELL",
    summary: "prints a completion script for bash, zsh or fish",
    details: `
Load it in your shell's startup file: in ~/.bashrc as in the example, or in ~/.zshrc
after \`compinit\`. For fish, write it to ~/.config/fish/completions/mosaik.fish.`,
    example: 'eval "$(mosaik completion bash)"',
    usesNetwork: false,
    options: {},
    async run({ arguments: [shell = ""], output }) {
      const script = SCRIPTS[shell];
      if (script === undefined) throw wrongUsage("SHELL must be bash, zsh or fish");
      const text = script(commands());
      output.print({ script: text }, text);
      return EXIT.done;
    },
  });
}

const SCRIPTS: Readonly<Record<string, (commands: readonly CliCommand[]) => string>> = {
  bash: bashScript,
  zsh: zshScript,
  fish: fishScript,
};

function bashScript(commands: readonly CliCommand[]): string {
  const rows = commands.map((command) => {
    const options = Object.keys(optionsOf(command)).map((name) => `--${name}`);
    return `    ${command.name}) words="${[...(command.choices ?? []), ...options].join(" ")}" ;;`;
  });
  // Everything after `--` belongs to a different program.
  return `_mosaik() {
  local word="\${COMP_WORDS[COMP_CWORD]}" words="" at
  COMPREPLY=()
  for ((at = 2; at < COMP_CWORD; at++)); do
    [[ \${COMP_WORDS[at]} == -- ]] || continue
    ((at + 1 == COMP_CWORD)) && COMPREPLY=($(compgen -c -- "$word"))
    return
  done
  case "\${COMP_WORDS[1]}" in
${rows.join("\n")}
  esac
  ((COMP_CWORD == 1)) && words="${commands.map(({ name }) => name).join(" ")}"
  COMPREPLY=($(compgen -W "$words" -- "$word"))
}
complete -o default -F _mosaik mosaik`;
}

function zshScript(commands: readonly CliCommand[]): string {
  const rows = commands.map((command) => {
    const options = Object.entries(optionsOf(command)).map(([name, { value, help, multiple }]) =>
      shellQuoted(
        `${multiple ? "*" : ""}--${name}[${help.replace(/[[\]\\]/g, "\\$&")}]${value === undefined ? "" : `:${value.replaceAll(":", "\\:")}:`}`,
      ),
    );
    if (command.choices !== undefined) options.push(`'1: :(${command.choices.join(" ")})'`);
    return `    ${command.name}) _arguments ${options.join(" ")} '*: :_default' ;;`;
  });
  return `#compdef mosaik
_mosaik() {
  local -a commands=(${commands.map(({ name, summary }) => shellQuoted(`${name}:${summary}`)).join(" ")})
  if ((CURRENT == 2)); then
    _describe command commands
    return
  fi
  local -i end=\${words[(i)--]}
  if ((end < CURRENT)); then
    shift end words
    ((CURRENT -= end))
    _normal
    return
  fi
  shift words
  ((CURRENT--))
  case "\${words[1]}" in
${rows.join("\n")}
  esac
}
compdef _mosaik mosaik`;
}

function fishScript(commands: readonly CliCommand[]): string {
  const isFirst = "-n __fish_use_subcommand";
  const rows = commands.flatMap((command) => [
    `complete -c mosaik -f ${isFirst} -a ${command.name} -d ${shellQuoted(command.summary)}`,
    ...(command.choices ?? []).map(
      (choice) => `complete -c mosaik -n '__fish_seen_subcommand_from ${command.name}' -a ${choice}`,
    ),
    ...Object.entries(optionsOf(command)).map(
      ([name, { value, help }]) =>
        `complete -c mosaik -n '__fish_seen_subcommand_from ${command.name}' -l ${name}${value === undefined ? "" : " -x"} -d ${shellQuoted(help)}`,
    ),
  ]);
  return rows.join("\n");
}
