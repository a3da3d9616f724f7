FROM python:3.13
WORKDIR /code
COPY . .
RUN pip install -r requirements.txt
CMD ["fastapi", "run", "api.py", "--port", "80"]
