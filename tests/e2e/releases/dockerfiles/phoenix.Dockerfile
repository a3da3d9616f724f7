ARG RUNTIME="debian:bookworm-slim"
FROM elixir:1.17 AS compile
COPY . /src
RUN cd /src && mix deps.get && MIX_ENV=prod mix release --path /out

FROM ${RUNTIME}
WORKDIR "/app"
COPY --from=compile --chown=nobody /out .
USER nobody
CMD ["/app/bin/server"]
