# Two programs from public registries on Debian's runtimes, without a byte of Byzantine.
# `install`, beside this file, makes the directories that are copied.

FROM scratch AS json-server
COPY json-server /
USER 65532:65532
ENTRYPOINT ["/usr/bin/node", "/app/node_modules/.bin/json-server"]
CMD ["--host", "127.0.0.1", "--port", "8080", "/app/db.js"]

FROM scratch AS httpbin
COPY httpbin /
USER 65532:65532
ENV PYTHONPATH=/app
ENTRYPOINT ["/usr/bin/python3", "-m", "waitress", "--listen=127.0.0.1:8080", "httpbin:app"]
