# The image for the Kubernetes and Compose manifests. See docs/operating/deploy.md for the commands.
FROM node:22-slim
# The CLI, for status checks, backups and recovery.
COPY --chown=1000:1000 node_modules/mosaik /opt/mosaik
RUN ln -s /opt/mosaik/dist/cli.js /usr/local/bin/mosaik && install -d -o 1000 -g 1000 -m 700 /backups /data
COPY --chown=1000:1000 main.mjs /app/
# A new Docker volume takes its owner from its directory. Set MOSAIK_DATA_DIR=/data to store groups, and mount /backups to back up to a folder.
VOLUME /data
# The base image's `node` user. Kubernetes can only enforce `runAsNonRoot` for a numeric id.
USER 1000:1000
# The examples serve /metrics on this port. Do not publish it.
ENV SCRAPE_PORT=9464
EXPOSE 7000 8080 9464
CMD ["node", "/app/main.mjs"]
