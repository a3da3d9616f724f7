FROM node:22 AS compile
WORKDIR /site
COPY . .
EXPOSE 5173
RUN npm ci && npm run build

FROM nginx:stable-alpine
COPY --from=compile /site/dist /usr/share/nginx/html
