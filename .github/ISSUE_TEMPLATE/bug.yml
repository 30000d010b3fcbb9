name: Bug report
description: Systole does something wrong. For a vulnerability, follow SECURITY.md instead.
labels: [bug]
body:
  - type: textarea
    id: story
    attributes:
      label: What happened?
      description: Say what you did, what you expected, and what happened instead.
    validations:
      required: true
  - type: textarea
    id: version
    attributes:
      label: Version
      description: The output of `systoled --version` on each node.
      render: text
    validations:
      required: true
  - type: input
    id: platform
    attributes:
      label: Platform
      placeholder: two virtual machines with Debian 12, no fence device
    validations:
      required: true
  - type: textarea
    id: report
    attributes:
      label: Report
      description: >-
        For a problem in a running cluster, run `crm report` for the period in which it occurred, and attach the archive.
        Secret values are masked, but read the logs in it before you publish it.
