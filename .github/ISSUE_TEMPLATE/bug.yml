name: Bug report
description: mosaik behaves differently from what its documentation says.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: Report a vulnerability privately instead, as SECURITY.md describes. Remove secrets, tokens and keys from everything that you paste.
  - type: textarea
    id: what-happened
    attributes:
      label: What happened, and what did you expect?
      description: If there was an error, include its `code` and message.
    validations:
      required: true
  - type: textarea
    id: steps
    attributes:
      label: Steps to reproduce
      description: A small program helps most. Include the options of `Network.create` and `join`, and the number of nodes.
    validations:
      required: true
  - type: input
    id: mosaik-version
    attributes:
      label: Version of mosaik
      description: The output of `npx --no -- mosaik --version`. If your nodes or clients run different versions, list them all.
    validations:
      required: true
  - type: input
    id: runtime
    attributes:
      label: Runtime and operating system
      description: The version of Node.js, Bun or Python, and the system that it runs on.
    validations:
      required: true
  - type: textarea
    id: status
    attributes:
      label: Output of mosaik status
      description: Run `npx --no -- mosaik status` while the problem lasts, if you can. It shows the names and addresses of your nodes.
      render: text
  - type: textarea
    id: logs
    attributes:
      label: Logs
      description: What each node logged around that time.
      render: text
