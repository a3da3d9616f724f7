FROM node:22-alpine AS base
WORKDIR /app

FROM base AS compile
ARG NEXT_PUBLIC_API
COPY . .
RUN npm ci && npm run build

FROM base AS serve
RUN adduser -S -u 1001 nextjs
COPY --from=compile --chown=nextjs /app/.next/standalone ./
USER nextjs
ENV PORT=3000 HOSTNAME="0.0.0.0"
EXPOSE 3000
CMD ["node", "server.js"]
