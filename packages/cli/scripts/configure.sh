#!/bin/sh
# Runs src/setup-server/configure-server.ts, which reads a request from standard input and sends a report.

lock
/usr/lib/tserf/node /usr/lib/tserf/node_modules/tserf/dist/bundle/configure-server.js 9<&-
