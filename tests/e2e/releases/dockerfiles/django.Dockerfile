FROM python:3.13-slim
WORKDIR /code
COPY . .
RUN pip install -r requirements.txt && useradd site
USER site
HEALTHCHECK CMD curl -f http://localhost:8000/
CMD ["gunicorn", "--workers", "3", \
     # all addresses
     "--bind", ":8000", "shop.wsgi"]
