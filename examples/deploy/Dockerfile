# An agent in a container. In a clone of hearsay:
#
#   npm ci && npm pack --pack-destination examples/deploy
#   docker build -t hearsay examples/deploy && docker run -e HEARSAY_KEYS -e HEARSAY_JOIN=other-host hearsay
#
# All members need the same key in HEARSAY_KEYS: openssl rand -base64 32
# The agent serves HTTP with node:http. docs/api.md says how to add uWebSockets.js.
FROM node:24-trixie-slim
# Node as process 1 would not reap the children that a script leaves behind.
RUN apt-get update && apt-get install -y --no-install-recommends tini && rm -rf /var/lib/apt/lists/*
COPY hearsay-*.tgz /tmp/hearsay.tgz
RUN npm install --global /tmp/hearsay.tgz && npm cache clean --force
# The agent writes only to this folder, and to /tmp: there is the socket through which commands reach it.
RUN install -d -o node -g node -m 700 /var/lib/hearsay
VOLUME /var/lib/hearsay
ENV HEARSAY_DATA_DIR=/var/lib/hearsay
USER node
EXPOSE 7946/tcp 7946/udp
STOPSIGNAL SIGTERM
HEALTHCHECK --start-period=10s CMD ["hearsay", "health"]
ENTRYPOINT ["tini", "--"]
CMD ["hearsay", "agent"]
