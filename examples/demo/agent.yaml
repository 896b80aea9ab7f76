# Each agent of `npm start` runs this file, with its own temporary directory as ~.
tags: { role: web }
handlers:
  # Rolls out releases, and rolls back one that is unhealthy.
  - use: "@tserf/handlers/deploy"
    with:
      apps:
        site:
          dir: ~/site # ~/site/current is the active release
          health: grep -q '<h1>' index.html # runs in the release; can also be a URL
          health_timeout: 3s
          healthy_for: 1s
          log: cat build.log # shown if a release is unhealthy

  # Distributes files.
  - use: "@tserf/handlers/config-push"
    with:
      root: "~"
      files:
        - path: /banner.txt
          validate: test -s {}

  # Reports load, memory and disks for "tserf uptime", and can run more health checks.
  - use: "@tserf/handlers/uptime"

  # A plugin of your own.
  - use: ./greeter.ts
    on: query:hello
    with: { greeting: Hello }
