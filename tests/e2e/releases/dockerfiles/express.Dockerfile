FROM node:22
ARG PORT=4000
ENV PORT $PORT
WORKDIR /srv
COPY --chown=node . .
USER node
EXPOSE ${PORT} 9229
CMD node index.js
