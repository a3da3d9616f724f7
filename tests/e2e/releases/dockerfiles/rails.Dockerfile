ARG RUBY_VERSION=3.3
FROM ruby:$RUBY_VERSION-slim AS base
WORKDIR /rails
ENV RAILS_ENV="production" \
    BUNDLE_WITHOUT="development test"

FROM base AS gems
COPY . .
RUN bundle install

FROM base
COPY --from=gems /usr/local/bundle /usr/local/bundle
COPY --from=gems /rails /rails
RUN useradd --uid 1000 blog && \
    chown -R blog db log storage tmp
USER 1000:1000
ENTRYPOINT ["/rails/bin/docker-entrypoint"]
EXPOSE 80
CMD ["./bin/thrust", "./bin/rails", "server"]
