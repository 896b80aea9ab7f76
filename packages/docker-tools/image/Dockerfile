# The tserf agent. `buildOwnImage` of @tserf/docker-tools sends this file together with an installed tserf.
ARG BASE
FROM ${BASE}

# tini is PID 1: it forwards signals, and reaps the background processes that handlers leave behind.
RUN command -v tini >/dev/null || apk add --no-cache tini
# Group 0 can write to the data directory because OpenShift runs containers as an arbitrary user of that group.
RUN ln -s /opt/tserf/node_modules/tserf/bin/tserf.js /usr/local/bin/tserf \
 && mkdir -p /var/lib/tserf && chown 1000:0 /var/lib/tserf && chmod 770 /var/lib/tserf
COPY healthcheck.cjs /opt/tserf/
COPY node_modules /opt/tserf/node_modules

# tserf keeps its compile cache in XDG_CACHE_HOME. With NODE_COMPILE_CACHE, root would load what the agent has put there.
ENV NODE_ENV=production XDG_CACHE_HOME=/tmp/cache STATE_DIRECTORY=/var/lib/tserf TSERF_HEALTH_ADDR=:7381
# Saves memory on a base image with glibc, which would give each thread its own heap. Alpine ignores it.
ENV MALLOC_ARENA_MAX=1
# A stopped container gets replaced, so the cluster doesn't wait for it to return.
ENV TSERF_EPHEMERAL=true
# The agent is the whole node here, so the cluster should notice at once if it dies.
ENV TSERF_CRASH_WATCH=true
# The only paths that the agent writes to, so that a read-only root needs no mounts.
VOLUME ["/var/lib/tserf", "/tmp"]
USER 1000:1000
EXPOSE 7946/tcp 7946/udp 7381/tcp
# An agent leaves its cluster on SIGINT. After SIGTERM, the others consider it failed.
STOPSIGNAL SIGINT
# Swarm lists a task in DNS, and continues an update, only after the first check has passed.
HEALTHCHECK --interval=3s --timeout=5s --retries=5 --start-period=60s CMD ["node", "/opt/tserf/healthcheck.cjs"]
# With -s, tini also reaps when it isn't PID 1, as with `docker run --init`.
ENTRYPOINT ["tini", "-s", "--", "tserf"]
CMD ["agent"]
