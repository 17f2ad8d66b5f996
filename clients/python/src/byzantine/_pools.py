"""The default transport below the verifier: several small connection pools for each gateway.

For each request, a pool of httpx does work that grows with the square of its connections. With one
pool, a few dozen concurrent calls spend most of their time on that.
"""

from collections import defaultdict
from dataclasses import dataclass

import httpx

POOL_REQUESTS = 4
MAX_POOLS = 16

# No limit on connections: requests that a gateway never answers could hold them all. A pool has
# more than `POOL_REQUESTS` while bodies are being read, and must keep those too.
LIMITS = httpx.Limits(max_connections=None, max_keepalive_connections=64)


@dataclass
class _Pool:
    transport: httpx.AsyncHTTPTransport
    waiting: int = 0


class Pools(httpx.AsyncBaseTransport):
    def __init__(self, proxy: httpx.Proxy | httpx.URL | str | None = None) -> None:
        self._proxy = proxy
        self._tls = httpx.create_ssl_context()
        self._pools: defaultdict[bytes, list[_Pool]] = defaultdict(list)
        # An unusable proxy is reported now, and not by the first call.
        self._new_pool()

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        pool = self._choose(self._pools[request.url.netloc])
        pool.waiting += 1
        try:
            return await pool.transport.handle_async_request(request)
        finally:
            pool.waiting -= 1

    async def aclose(self) -> None:
        for pool in [pool for pools in self._pools.values() for pool in pools]:
            await pool.transport.aclose()

    def _choose(self, pools: list[_Pool]) -> _Pool:
        """The first with room, so that calls in a series keep using one connection."""
        for pool in pools:
            if pool.waiting < POOL_REQUESTS:
                return pool
        if len(pools) < MAX_POOLS:
            pools.append(self._new_pool())
        return min(pools, key=lambda pool: pool.waiting)

    def _new_pool(self) -> _Pool:
        return _Pool(httpx.AsyncHTTPTransport(verify=self._tls, proxy=self._proxy, limits=LIMITS))
