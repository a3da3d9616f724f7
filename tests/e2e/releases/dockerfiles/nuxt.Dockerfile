from node:22-slim
workdir /app
copy .output .
env HOST=0.0.0.0 \
    PORT="3000"
user node
cmd ["node", "server/index.mjs"]
