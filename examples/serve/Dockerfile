# The image of `mosaik serve`, which needs no application code. See docs/operating/serve.md for the commands.
FROM node:22-slim
COPY --chown=1000:1000 node_modules/mosaik /opt/mosaik
RUN ln -s /opt/mosaik/dist/cli.js /usr/local/bin/mosaik && install -d -o 1000 -g 1000 -m 700 /backups /data
VOLUME /data
USER 1000:1000
EXPOSE 7000 8080
