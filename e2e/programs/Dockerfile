# Programs from public registries on Debian's runtimes, and a Go program. None knows of Byzantine.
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

FROM scratch AS pypiserver
COPY pypiserver /
# The pod's security context overrides an image's user.
USER 9898:9898
ENV PYTHONPATH=/app
ENTRYPOINT ["/usr/bin/python3", "-m", "pypiserver"]

FROM scratch AS django
COPY django /
WORKDIR /site
ENV PYTHONPATH=/app
ENTRYPOINT ["/usr/bin/python3", "start_django.py"]

FROM scratch AS spring-boot
COPY spring-boot /
WORKDIR /data
ENTRYPOINT ["/usr/bin/java", "-jar", "/app/shop.jar"]

FROM scratch AS orders
COPY orders /
ENTRYPOINT ["/orders"]

# It runs as root, with the configuration of Debian's package.
FROM scratch AS nginx
COPY nginx /
ENV PATH=/usr/sbin:/usr/bin
ENTRYPOINT ["nginx", "-g", "daemon off;"]
