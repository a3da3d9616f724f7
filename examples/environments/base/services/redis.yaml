service: redis
release: none
stateful: true
place: {group: cache, count: 1}
user: redis
run: [/usr/bin/redis-server, "{{conf_dir}}/redis.conf"]
ports: {main: 6379}
config: [{template: redis.conf.mustache, path: redis.conf}]
vars: {maxmemory: 256mb}
health:
  ready: {notify: true}   # Redis reports when it has loaded its data
